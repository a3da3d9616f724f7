// Requests to one shim, pipelined on one stream (PROTOCOL.md).
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "base/cancel.h"
#include "base/result.h"
#include "protocol/frame.h"
#include "protocol/messages.h"
#include "transport/stream.h"

namespace cctl::ops {

// Thread-safe: any number of requests of any number of threads may be under way at once.
class ShimClient {
 public:
  // `host` is for messages.
  ShimClient(std::unique_ptr<ssh::Stream> stream, std::string host);
  ~ShimClient();
  ShimClient(const ShimClient&) = delete;
  ShimClient& operator=(const ShimClient&) = delete;

  // What happens to the item and data frames of one request. Called on the calling thread; an error
  // ends the request.
  using OnFrame = std::function<Result<void>(const protocol::Frame&)>;
  // Sends what belongs to a request after its first item, e.g. file contents.
  class Upload {
   public:
    [[nodiscard]] Result<void> data(std::string_view bytes);
    [[nodiscard]] Result<void> end();
    // Lets a request go on that waits for its reader, however long that has taken.
    [[nodiscard]] Result<void> resume();

   private:
    friend class ShimClient;
    Upload(ShimClient& client, uint32_t id, Deadline deadline, const CancelToken* cancel)
        : client_(client), id_(id), deadline_(deadline), cancel_(cancel) {}
    ShimClient& client_;
    uint32_t id_;
    Deadline deadline_;
    const CancelToken* cancel_;
  };
  using OnItem = std::function<Result<void>(const protocol::Frame&, Upload&)>;

  // One request, one reply. Errors are the shim's own, or kUnreachable (the link was lost, or
  // nothing came before the deadline: whether it was done is unknown), kCancelled; each names the
  // host. With `each` every frame that comes puts the deadline off to so much later.
  template <typename Reply, typename Request>
  [[nodiscard]] Result<Reply> call(const Request& request, Deadline deadline,
                                   const CancelToken* cancel = nullptr, OnItem on_item = {},
                                   Millis each = Millis(0)) {
    CCTL_CHECK(checkTakes(protocol::effectOf<Request>()));
    auto payload = exchange(protocol::encodeRequest(request), deadline, cancel, on_item, each);
    if (!payload) return fail(payload.error());
    auto reply = protocol::decodeReply<Reply>(*payload);
    if (!reply) return fail(reply.error().context(host_));
    return reply;
  }

  // Sends a request that has no items and returns at once. `on_reply` is called exactly once: on
  // the link's thread, where it must not block, or before this returns.
  template <typename Reply, typename Request>
  void send(const Request& request, std::function<void(Result<Reply>)> on_reply) {
    if (const Result<void> takes = checkTakes(protocol::effectOf<Request>()); !takes)
      return on_reply(fail(takes.error()));
    begin(protocol::encodeRequest(request),
          [host = host_, on_reply = std::move(on_reply)](const Result<std::string>& payload) {
            if (!payload) return on_reply(fail(payload.error()));
            auto reply = protocol::decodeReply<Reply>(*payload);
            if (!reply) return on_reply(fail(reply.error().context(host)));
            on_reply(std::move(reply));
          });
  }

  // The same for a request that answers with items. `on_item` runs on the link's thread and must
  // not block; its error ends the connection. `on_end` is called exactly once, as `on_reply` is.
  using OnPayloadItem = std::function<Result<void>(std::string_view payload)>;
  template <typename Request>
  void subscribe(const Request& request, OnPayloadItem on_item,
                 std::function<void(const Error&)> on_end) {
    begin(
        protocol::encodeRequest(request),
        [on_end = std::move(on_end)](const Result<std::string>& payload) {
          if (!payload) return on_end(payload.error());
          const auto reply = protocol::decodeReply<protocol::Empty>(*payload);
          on_end(reply ? Error{Code::kUnreachable, "the shim ended the stream"} : reply.error());
        },
        std::move(on_item));
  }

  // Fails every request under way and every later one. Not for the link's thread.
  void close(const std::string& why);

  // Call it every second, from one thread. It pings a shim that owes an answer. Returns for how
  // long that ping has been unanswered, once that exceeds `patience`, or a request has timed out
  // too.
  std::optional<Millis> findHang(Millis patience);
  // Call it before other threads use this. A shim of an older release then gets no new work.
  void setVersion(std::string version) { version_ = std::move(version); }

  const std::string& host() const { return host_; }
  // Why nothing can be asked any more; none: it can.
  std::optional<Error> failure() const;

 private:
  struct Waiter;
  [[nodiscard]] Result<void> checkTakes(protocol::RequestEffect effect) const;
  [[nodiscard]] Result<std::string> exchange(const std::string& payload, Deadline deadline,
                                             const CancelToken* cancel, const OnItem& on_item,
                                             Millis each);
  using OnPayload = std::function<void(const Result<std::string>&)>;
  void begin(const std::string& payload, const OnPayload& on_payload, OnPayloadItem on_item = {});
  [[nodiscard]] Result<void> deliver(const protocol::Frame& item);
  void tell(uint32_t id, const Result<std::string>& payload);
  [[nodiscard]] Result<void> send(const std::string& frame, Deadline deadline,
                                  const CancelToken* cancel);
  void hold(const protocol::Frame& frame, int times);
  void noteSignOfLife();
  void onData(std::string_view bytes);
  void onClose(const Error& error);
  void onLastWord(std::string_view payload);
  void breakOff(const Error& error);
  std::shared_ptr<Waiter> add(uint32_t& id);
  void remove(uint32_t id);

  std::unique_ptr<ssh::Stream> stream_;
  const std::string host_;
  std::string version_;
  protocol::FrameDecoder decoder_;  // touched by the link's thread only

  // Any sign of life resets these.
  std::atomic<bool> awaits_ping_ = false;
  std::atomic<bool> has_missed_deadline_ = false;
  std::atomic<bool> is_quiet_ = false;  // since the last findHang()
  // Touched by findHang() only.
  SteadyTime checked_at_{};
  Millis unanswered_{0};

  std::mutex holding_;  // guards these two
  int64_t held_ = 0;    // bytes that came and were not taken
  bool paused_ = false;

  mutable std::mutex mutex_;  // guards what follows
  std::map<uint32_t, std::shared_ptr<Waiter>> waiters_;
  std::map<uint32_t, OnPayload> sent_;
  std::map<uint32_t, OnPayloadItem> subscriptions_;
  uint32_t next_id_ = 1;
  std::optional<Error> broken_;
};

}  // namespace cctl::ops
