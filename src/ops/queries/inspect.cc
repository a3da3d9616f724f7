#include "ops/queries/inspect.h"

#include <poll.h>

#include <algorithm>

#include "ops/fleet/fleet.h"

namespace cctl::ops {
namespace {

constexpr Millis kVerifyTimeout{600'000};
constexpr Millis kFirstPause{100};  // between attempts to get a lost stream back
constexpr Millis kLongestPause{5'000};
constexpr Millis kShimBack{90'000};  // the boot hook starts a shim within a minute

Deadline deadlineFor(bool follow) {
  return follow ? Deadline::never() : Deadline::in(kRequestTimeout);
}

Result<void> ignoreReply(const Result<protocol::Empty>& reply) {
  if (!reply) return fail(reply.error());
  return {};
}

// One stream of one host, over as many connections as it takes.
class Follower {
 public:
  Follower(HostPool& fleet, HostName host) : fleet_(fleet), host_(std::move(host)) {}

  // `request` is sent again as it has become meanwhile.
  template <typename Request>
  Result<void> run(
      const Request& request, bool follow, const ShimClient::OnItem& on_item,
      const std::function<void()>& on_lost = [] {}) {
    auto connected = fleet_.await(host_);
    // It may just have been killed, or replaced by another.
    if (!connected && follow && connected.error().code == Code::kNotFound &&
        !hasNoShim(connected.error())) {
      CCTL_TRY(again_, connectPatiently());
      connected = again_.get();
    }
    // A stream also waits for a host that is down from the start. A refused login does not pass.
    if (!connected && follow && connected.error().code == Code::kUnreachable &&
        connected.error().cause != Cause::kSshLoginFailed) {
      tell(connected.error().message + "; trying again");
      CCTL_TRY(again_, connectPatiently());
      connected = again_.get();
      tell("connected");
    }
    if (!connected) return fail(connected.error());
    const bool is_bulk = !std::is_same_v<Request, protocol::EventsRequest> && !again_;
    CCTL_TRY(HostConnection * connection, is_bulk ? fleet_.bulk(**connected) : connected);
    for (;;) {
      auto done = ignoreReply(
          connection->shim->call<protocol::Empty>(request, deadlineFor(follow), fleet_.cancel(),
                                                  on_item, follow ? Millis(0) : kRequestTimeout));
      if (done || !follow || done.error().code != Code::kUnreachable || cancelled()) return done;
      on_lost();
      tell(done.error().message + "; trying again");
      CCTL_TRY(again_, connectPatiently());
      connection = again_.get();
      tell("connected again");
    }
  }

 private:
  bool cancelled() const { return fleet_.cancel() && fleet_.cancel()->cancelled(); }
  // The host stands before it in any case.
  void tell(std::string text) const {
    if (text.starts_with(host_.str() + ": ")) text.erase(0, host_.str().size() + 2);
    fleet_.events().onEvent({OpEventKind::kWarning, host_.str(), std::move(text), {}});
  }

  // Until it is there, or has become something else than unreachable.
  Result<std::unique_ptr<HostConnection>> connectPatiently() const {
    const Deadline shim_back = Deadline::in(kShimBack);
    for (Millis pause = kFirstPause;; pause = std::min(pause * 2, kLongestPause)) {
      auto connected = fleet_.connectAgain(host_, fleet_.cancel());
      if (connected || cancelled()) return connected;
      const Code code = connected.error().code;
      const bool no_shim = code == Code::kNotFound;
      if (no_shim ? shim_back.passed() : code != Code::kUnreachable && code != Code::kTimeout)
        return connected;
      pollfd wait{fleet_.cancel() ? fleet_.cancel()->fd() : -1, POLLIN, 0};
      ::poll(&wait, 1, static_cast<int>(pause.count()));
    }
  }

  HostPool& fleet_;
  const HostName host_;
  std::unique_ptr<HostConnection> again_;
};

}  // namespace

Result<void> PositionedLines::onFrame(const protocol::Frame& frame) {
  shim_waits_ = false;
  if (frame.kind != protocol::FrameKind::kItem) {
    if (request_.positions)
      held_ = frame.payload;
    else
      on_bytes_(frame.payload);
    return {};
  }
  CCTL_TRY(const auto item, protocol::decodeReply<protocol::LogsItem>(frame.payload));
  request_.from = static_cast<const protocol::LogPosition&>(item);
  shim_waits_ = item.waits;
  if (item.is_at_present || item.waits) {
    if (on_mark_) on_mark_(item);
  } else {
    on_bytes_(held_);
  }
  return {};
}

Result<void> streamLogs(HostPool& fleet, const HostName& host, protocol::LogsRequest request,
                        const std::function<void(std::string_view)>& on_bytes,
                        const OnLogMark& on_mark) {
  request.positions = request.follow;
  PositionedLines lines(request, on_bytes, on_mark);
  const auto on_item = [&](const protocol::Frame& frame,
                           ShimClient::Upload& upload) -> Result<void> {
    CCTL_CHECK(lines.onFrame(frame));
    return lines.shimWaits() ? upload.resume() : Result<void>();
  };
  return Follower(fleet, host).run(request, request.follow, on_item);
}

Result<void> streamLogFiles(HostPool& fleet, const HostName& host,
                            protocol::LogFilesRequest request, const OnLogFilePart& on_part) {
  constexpr size_t kMostPositions = 1'000;
  std::string lines;
  const auto on_item = [&](const protocol::Frame& frame, ShimClient::Upload&) -> Result<void> {
    if (frame.kind != protocol::FrameKind::kItem) {
      lines += frame.payload;
      return {};
    }
    CCTL_TRY(const auto part, protocol::decodeReply<protocol::LogFilePart>(frame.payload));
    std::erase_if(request.from, [&](const auto& one) { return one.inode == part.inode; });
    if (request.from.size() >= kMostPositions) request.from.erase(request.from.begin());
    request.from.push_back({.inode = part.inode, .offset = part.offset});
    on_part(part, std::exchange(lines, {}));
    return {};
  };
  return Follower(fleet, host).run(request, request.follow, on_item, [&] { lines.clear(); });
}

Result<void> streamEvents(HostPool& fleet, const HostName& host, protocol::EventsRequest request,
                          const std::function<void(const protocol::Event&)>& on_event) {
  const auto on_item = [&](const protocol::Frame& frame, ShimClient::Upload&) -> Result<void> {
    CCTL_TRY(const auto event, protocol::decodeReply<protocol::Event>(frame.payload));
    request.after = event.seq;
    on_event(event);
    return {};
  };
  return Follower(fleet, host).run(request, request.follow, on_item);
}

Result<std::vector<protocol::VerifyItem>> verifyHost(HostConnection& host,
                                                     const std::string& service,
                                                     const CancelToken* cancel) {
  std::vector<protocol::VerifyItem> items;
  const auto on_item = [&](const protocol::Frame& frame, ShimClient::Upload&) -> Result<void> {
    CCTL_TRY(auto item, protocol::decodeReply<protocol::VerifyItem>(frame.payload));
    items.push_back(std::move(item));
    return {};
  };
  CCTL_CHECK(ignoreReply(host.shim->call<protocol::Empty>(
      protocol::VerifyRequest{service}, Deadline::in(kVerifyTimeout), cancel, on_item)));
  return items;
}

}  // namespace cctl::ops
