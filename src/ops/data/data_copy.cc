#include "ops/data/data_copy.h"

#include "base/text.h"
#include "ops/core/render.h"

namespace cctl::ops {
namespace {

Result<protocol::DataSummary> relayData(const Effects& effects, const InstanceId& id,
                                        HostConnection& source, ShimClient::Upload& upload,
                                        bool compressed) {
  const Operation& operation = effects.operation();
  const auto on_frame = [&](const protocol::Frame& frame, ShimClient::Upload&) {
    return frame.kind == protocol::FrameKind::kData ? upload.data(frame.payload) : Result<void>();
  };
  CCTL_TRY(auto summary, source.shim->call<protocol::DataSummary>(
                             protocol::DataReadRequest{.instance = operation.ref(id),
                                                       .caller = effects.caller(),
                                                       .compressed = compressed},
                             Deadline::in(kCopySilence), operation.cancel, on_frame, kCopySilence));
  CCTL_CHECK(upload.end());
  return summary;
}

}  // namespace

Result<protocol::DataInfo> inspectData(Operation& operation, const HostName& name,
                                       const protocol::DataInfoRequest& request) {
  CCTL_TRY(const HostConnection* host, operation.fleet.await(name));
  if (host->bare) return protocol::DataInfo();
  return host->shim->call<protocol::DataInfo>(request, Deadline::in(kCopySilence), operation.cancel,
                                              {}, kCopySilence);
}

Result<std::string> installData(const Effects& effects, HostConnection& host, const InstanceId& id,
                                const protocol::DataSummary& copy, const std::string& volume) {
  Operation& operation = effects.operation();
  operation.reached("install data");
  CCTL_TRY(auto installed, host.shim->call<protocol::DataCommitReply>(
                               protocol::DataCommitRequest{operation.ref(id), copy.digest,
                                                           effects.caller(), volume, copy.backup},
                               Deadline::in(kCopySilence), operation.cancel));
  return std::move(installed.set_aside);
}

Result<void> copyData(const Effects& effects, const Move& move, const std::string& user) {
  Operation& operation = effects.operation();
  const protocol::InstanceRef ref = operation.ref(move.id);
  CCTL_TRY(const auto source, operation.fleet.connectAgain(move.from, operation.cancel));
  CCTL_TRY(const auto target, operation.fleet.connectAgain(move.to, operation.cancel));
  operation.events.step(move.id.text(),
                        fmt::format("copying its data from {} to {}", move.from, move.to));

  // An installed master is near the hosts, where compression would be slower than the network.
  const bool compressed = operation.inventory().bundle.empty();
  std::optional<Result<protocol::DataSummary>> sent;
  const auto on_item = [&](const protocol::Frame&, ShimClient::Upload& upload) -> Result<void> {
    if (sent) return {};  // a heartbeat
    sent = relayData(effects, move.id, *source, upload, compressed);
    if (!*sent) return fail(sent->error());
    return {};
  };
  // The first deadline also covers the upload, whose size is unknown, so it is long. A dead
  // connection still ends the wait.
  const auto staged = target->shim->call<protocol::DataSummary>(
      protocol::DataWriteRequest{
          .instance = ref, .caller = effects.caller(), .compressed = compressed, .account = user},
      Deadline::never(), operation.cancel, on_item, kCopySilence);
  if (sent && !*sent && sent->error().code == Code::kNotFound) {
    operation.events.warning(
        move.id.text(),
        fmt::format("has no data directory on {}, so nothing was copied", move.from));
    return {};
  }
  if (!staged) return fail(staged.error());
  if (!sent) return fail(Code::kCorrupt, "{}: the shim did not ask for the data", move.to);

  const protocol::DataSummary& summary = **sent;
  CCTL_TRY(const std::string set_aside, installData(effects, *target, move.id, summary));
  operation.events.step(
      move.id.text(),
      fmt::format("data copied and verified: {} in {}; {} keeps the original",
                  counted(summary.bytes, "byte"), counted(summary.entries, "file"), move.from));
  if (!set_aside.empty())
    operation.events.warning(move.id.text(),
                             fmt::format("older data on {} was moved to {}", move.to, set_aside));
  return {};
}

}  // namespace cctl::ops
