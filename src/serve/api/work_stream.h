// Work that lasts as long as its request, and reports to the client in server-sent events.
#pragma once

#include "serve/api/handlers.h"

namespace cctl::serve {

// As JSON, a large log would cost both sides twice the CPU time.
inline constexpr char kRawOutputHeader[] = "clusterctl-raw-output";

// Thread-safe.
class WorkStream final : public ops::EventSink {
 public:
  // Its result or error becomes the event `end`. Work that was cancelled has no such event, so that
  // a client does not take a part for the whole.
  using Work = std::function<Result<Json>(WorkStream&)>;
  static http::Response respond(const Call& call, Work work);

  void onEvent(const ops::OpEvent& event) override;
  void send(std::string_view name, const Json& data);
  // The event `bytes` with their number, and then the bytes as they are. That is no standard event
  // stream, so the client must have sent kRawOutputHeader.
  void sendBytes(std::string_view bytes);
  // Is set when the client leaves, its token ends, or the master stops.
  const CancelToken& cancel() const { return cancel_; }

 private:
  WorkStream(const Call& call, const http::BodyWriter& write)
      : write_(write), cancel_(&call.gone) {}

  const http::BodyWriter& write_;
  CancelToken cancel_;
  std::atomic<uint64_t> events_{0};
  std::mutex writing_;
};

}  // namespace cctl::serve
