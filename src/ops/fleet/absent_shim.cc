#include "ops/fleet/absent_shim.h"

#include <map>
#include <nlohmann/json.hpp>

#include "ops/fleet/shim_user.h"
#include "protocol/diagnostics.h"
#include "protocol/host_settings.h"
#include "protocol/names.h"
#include "protocol/releases.h"

namespace cctl::ops {
namespace {

using protocol::Frame;
using protocol::FrameKind;

class AbsentShim final : public ssh::Stream {
 public:
  AbsentShim(std::string host, std::string why) : host_(std::move(host)), why_(std::move(why)) {
    protocol::HostStatus status;
    status.host = host_;
    answers_[protocol::opOf<protocol::StatusRequest>()] = protocol::encodeReply(status);
    answers_[protocol::opOf<protocol::ConnectionsRequest>()] =
        protocol::encodeReply(protocol::ConnectionsReply{});
    answers_[protocol::opOf<protocol::NamesRequest>()] =
        protocol::encodeReply(protocol::NamesReply{});
    answers_[protocol::opOf<protocol::SettingsRequest>()] =
        protocol::encodeReply(protocol::SettingsReply{});
    answers_[protocol::opOf<protocol::PruneRequest>()] =
        protocol::encodeReply(protocol::PruneReply{});
    for (const char* op :
         {protocol::opOf<protocol::CoresRequest>(), protocol::opOf<protocol::EventsRequest>(),
          protocol::opOf<protocol::VerifyRequest>()})
      answers_[op] = protocol::encodeReply(protocol::Empty{});
  }

  // Several threads write; what they are told may make them write again.
  Result<void> write(std::string_view bytes, Deadline, const CancelToken*) override {
    const std::lock_guard lock(mutex_);
    decoder_.feed(bytes);
    for (;;) {
      CCTL_TRY(const std::optional<Frame> frame, decoder_.next());
      if (!frame) return {};
      if (frame->kind == FrameKind::kRequest && on_data_)
        on_data_(protocol::encodeFrame(FrameKind::kReply, frame->id, answerTo(frame->payload)));
    }
  }
  Result<size_t> read(char*, size_t, Deadline, const CancelToken*) override { return 0; }
  void setOnData(std::function<void(std::string_view)> on_data) override {
    const std::lock_guard lock(mutex_);
    on_data_ = std::move(on_data);
  }
  void setOnClose(std::function<void(const Error&)>) override {}
  void pause(bool) override {}
  void closeWrite() override {}
  void close() override { setOnData(nullptr); }

 private:
  std::string answerTo(const std::string& payload) const {
    const auto json = parseJson(payload);
    const auto answer = json ? answers_.find(json->value("op", "")) : answers_.end();
    if (answer != answers_.end()) return answer->second;
    return protocol::encodeError(
        {Code::kNotFound, fmt::format("{}: {}, and this is a dry run", host_, why_)});
  }

  const std::string host_;
  const std::string why_;
  std::map<std::string, std::string> answers_;  // op → reply
  std::recursive_mutex mutex_;
  protocol::FrameDecoder decoder_;
  std::function<void(std::string_view)> on_data_;
};

}  // namespace

std::unique_ptr<ShimClient> absentShim(const std::string& host, const std::string& why) {
  return std::make_unique<ShimClient>(std::make_unique<AbsentShim>(host, why), host);
}

void fillInAbsentShim(const std::string& cluster, const Host& host, const ssh::HostProbe& probe,
                      HostConnection& connection) {
  const bool root = probe.uid == 0 || usesSudo(host, probe.needs_root);
  connection.root = probe.root;
  connection.bare = true;
  connection.hello = {};
  connection.hello.protocol = protocol::kProtocolVersion;
  connection.hello.cluster = cluster;
  connection.hello.host = host.name.str();
  connection.hello.root = probe.root;
  connection.hello.uid = root ? 0 : static_cast<unsigned>(probe.uid);
  connection.hello.user = root ? "root" : probe.user;
  connection.hello.advertise = probe.server_address;
  connection.shim = absentShim(
      host.name.str(), connection.asleep ? "the shim there does not run" : "there is no shim yet");
  connection.published_address = host.publishedAddress().value_or(probe.server_address);
}

}  // namespace cctl::ops
