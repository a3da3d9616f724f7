// HTTP requests and responses as plain values.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/result.h"

namespace cctl::http {

// In wire order. The names of received headers are in lower case.
using Headers = std::vector<std::pair<std::string, std::string>>;

// The first value of a received header. `name` must be in lower case.
std::optional<std::string> findHeader(const Headers& headers, std::string_view name);
// The time that the header Retry-After names, in seconds from `now` or as a date.
std::optional<WallTime> retryAfter(const Headers& headers, WallTime now);
std::string lowerCase(std::string_view text);

// Returns the next part of a streamed body, and "" at its end.
using BodyReader = std::function<Result<std::string>()>;
// Chooses the requests whose body is streamed, by their method and target.
using StreamsBody = std::function<bool(const std::string&, const std::string&)>;

struct Request {
  std::string method;
  std::string target;  // the path and the query, not decoded
  Headers headers{};
  std::string body{};
  std::string peer{};      // the client's IP address
  BodyReader read_body{};  // replaces `body` if that is streamed; valid until the handler returns
};

// Sends one part of a streamed body. False: the client is gone or too slow.
using BodyWriter = std::function<bool(std::string_view)>;

struct Response {
  int status = 200;
  Headers headers{};
  std::string body{};
  // For servers. If it is set, it produces the body, and the response ends when it returns.
  std::function<void(const BodyWriter&)> stream{};
};

}  // namespace cctl::http
