#include "ops/runs/one_off.h"

#include "base/digest.h"
#include "base/lines.h"
#include "base/text.h"
#include "model/core/output_mask.h"
#include "model/core/signals.h"
#include "ops/core/probe.h"
#include "ops/rendering/container_network.h"

namespace cctl::ops {
namespace {

// The shim sends a heartbeat every 10 s.
constexpr Millis kRunSilence{120'000};
constexpr size_t kRunTailBytes = 8192;

template <typename Request>
Result<protocol::RunResult> callRun(Operation& operation, HostConnection& host,
                                    const Request& request, const OnRunOutput& on_output) {
  const auto on_frame = [&](const protocol::Frame& frame, ShimClient::Upload&) -> Result<void> {
    if (on_output && frame.kind == protocol::FrameKind::kData && !frame.payload.empty())
      on_output(frame.payload.front(), std::string_view(frame.payload).substr(1));
    return {};
  };
  return host.shim->call<protocol::RunResult>(request, Deadline::in(kRunSilence), operation.cancel,
                                              on_frame, kRunSilence);
}

Result<protocol::RunResult> callWithInput(const Operation& caller, HostConnection& host,
                                          const protocol::RunRequest& request,
                                          const OnRunOutput& on_output, RunInput& input) {
  CancelToken cancel(caller.cancel);
  Operation operation = caller;
  operation.cancel = &cancel;
  std::optional<InputForwarder> forwarder;
  auto result = callRun(operation, host, request, [&](char stream, std::string_view bytes) {
    if (!forwarder) forwarder.emplace(input, *host.shim, request, cancel);
    on_output(stream, bytes);
  });
  if (forwarder) CCTL_CHECK(forwarder->finish());
  return result;
}

// The lines of a tail. If it was cut, the first is dropped, because it may begin in the middle of a
// secret.
std::vector<std::string> tailLines(const std::string& tail, bool was_cut) {
  std::vector<std::string> lines = splitLines(tail);
  if (was_cut && !lines.empty()) lines.erase(lines.begin());
  return lines;
}

}  // namespace

Result<OneOffRendering> renderForRun(Operation& operation, const RunSetting& setting,
                                     const Placed& where, DeployHooks hooks, int generation) {
  CCTL_TRY(HostConnection * host, operation.fleet.await(where.host));
  CCTL_TRY(const EndpointsByService endpoints,
           endpointsFor(operation.registers, *setting.manifest));
  CCTL_TRY(const HostReport report,
           probeHostStatus(*host, where.instance.service.str(), operation.cancel));
  GenerationRequestInput input = setting.inputFor(where.instance, endpoints, generation);
  if (const auto* status = findGeneration(report.instances, where.instance.index, generation))
    input.ports = status->ports;
  CCTL_TRY(OneOffRendering rendering, renderOneOff(*host, std::move(input), hooks));
  CCTL_CHECK(chooseOutbound(operation, *host, true, rendering.spec));
  return rendering;
}

Result<protocol::RunResult> runOneOff(Operation& operation, const HostName& host,
                                      const protocol::RunRequest& request,
                                      const OnRunOutput& on_output, RunInput* input) {
  std::string tail;
  bool was_cut = false;
  size_t received = 0;
  size_t repeated = 0;  // a second request gets the output from its start again
  const OnRunOutput keep_tail = [&](char stream, std::string_view bytes) {
    const size_t known = std::min(repeated, bytes.size());
    repeated -= known;
    bytes.remove_prefix(known);
    received += bytes.size();
    if (on_output) on_output(stream, bytes);
    tail += bytes;
    if (tail.size() <= kRunTailBytes) return;
    tail.erase(0, tail.size() - kRunTailBytes);
    was_cut = true;
  };
  const auto call = [&](HostConnection& connection) {
    repeated = received;
    return input != nullptr ? callWithInput(operation, connection, request, keep_tail, *input)
                            : callRun(operation, connection, request, keep_tail);
  };
  CCTL_TRY(HostConnection * connection, operation.fleet.await(host));
  // Only a detached run may be requested again: the shim knows its ID.
  CCTL_TRY(protocol::RunResult result,
           request.detached ? atHost<protocol::RunResult>(operation.fleet, host, call)
                            : call(*connection));
  if (!request.detached) result.last_lines = tailLines(tail, was_cut);
  const OutputMask mask(request.spec.secrets);
  for (std::string& line : result.last_lines) line = mask.apply(line);
  return result;
}

Result<protocol::RunResult> awaitOneOff(Operation& operation, const HostName& host,
                                        const protocol::RunAwaitRequest& request) {
  return atHost<protocol::RunResult>(operation.fleet, host, [&](HostConnection& connection) {
    return callRun(operation, connection, request, {});
  });
}

std::string runEndText(const protocol::RunResult& result) {
  switch (result.end) {
    case protocol::RunEnd::kExited:
      return fmt::format("exit status {}", result.exit_status);
    case protocol::RunEnd::kSignaled:
      return fmt::format("signal {} ({})", result.signal, signalName(result.signal));
    case protocol::RunEnd::kTimedOut:
      return "timed out after " + humanDuration(result.took);
    case protocol::RunEnd::kLost:
      break;
  }
  return "ended without a result, for example because its host restarted";
}

InstanceFailure runFailure(const Placed& where, std::string_view what,
                           const protocol::RunResult& result) {
  protocol::ExitReport exit;
  if (result.end == protocol::RunEnd::kExited) exit.exit_status = result.exit_status;
  if (result.signal != 0) exit.signal = result.signal;
  exit.uptime = result.took;
  exit.last_lines = result.last_lines;
  return {where.instance, where.host, fmt::format("{} failed: {}", what, runEndText(result)), "",
          exit,           false};
}

std::vector<InstanceFailure> checkRenderings(const Effects& effects, const RunSetting& setting,
                                             const Placement& instances) {
  Operation& operation = effects.operation();
  std::vector<InstanceFailure> failures;
  if (!setting.manifest->check || instances.empty()) return failures;
  operation.reached("check");
  operation.events.phase("checking the new config of " + counted(instances.size(), "instance"));
  const auto results = forEachOf<protocol::RunResult>(
      operation.fleet, instances, [&](const Placed& where) -> Result<protocol::RunResult> {
        CCTL_TRY(const OneOffRendering rendering,
                 renderForRun(operation, setting, where, DeployHooks::kSkip));
        const protocol::TimedCommand& check = *rendering.spec.check;
        return runOneOff(operation, where.host,
                         {"check-" + randomHex(8), rendering.spec, check.argv, check.timeout, false,
                          effects.caller()});
      });
  for (size_t i = 0; i < instances.size(); ++i) {
    // An unreachable host is no failed check. The rollout counts it against `max_unreachable`.
    if (!results[i] && results[i].error().code != Code::kUnreachable)
      failures.push_back(failureOf(instances[i].instance, instances[i].host, results[i].error()));
    if (results[i] && !results[i]->succeeded())
      failures.push_back(runFailure(instances[i], "check", *results[i]));
  }
  return failures;
}

}  // namespace cctl::ops
