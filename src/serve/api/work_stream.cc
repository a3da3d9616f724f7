#include "serve/api/work_stream.h"

#include <nlohmann/json.hpp>

#include "serve/api/repeater.h"

namespace cctl::serve {

http::Response WorkStream::respond(const Call& call, Work work) {
  return eventStreamResponse([call, work = std::move(work)](const http::BodyWriter& write) {
    WorkStream stream(call, write);
    const Repeater pings(kPingEvery, [&] {
      if (!call.isStillAuthorized()) stream.cancel_.cancel();
      stream.send("ping", Json::object());
    });
    const Result<Json> end = work(stream);
    stream.send("end", end ? *end : apiErrorJson(end.error()));
  });
}

void WorkStream::onEvent(const ops::OpEvent& event) {
  send("progress", progressJson(event, ++events_));
}

void WorkStream::send(std::string_view name, const Json& data) {
  const std::lock_guard lock(writing_);
  if (!cancel_.cancelled() && !write_(serverSentEvent(name, dumpJson(data)))) cancel_.cancel();
}

void WorkStream::sendBytes(std::string_view bytes) {
  const std::string framed = serverSentEvent("bytes", std::to_string(bytes.size())).append(bytes);
  const std::lock_guard lock(writing_);
  if (!cancel_.cancelled() && !write_(framed)) cancel_.cancel();
}

}  // namespace cctl::serve
