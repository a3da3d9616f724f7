// HTTP requests and responses as plain values.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace cctl::http {

// In wire order. The names of received headers are in lower case.
using Headers = std::vector<std::pair<std::string, std::string>>;

// The first value of a received header. `name` must be in lower case.
std::optional<std::string> findHeader(const Headers& headers, std::string_view name);
std::string lowerCase(std::string_view text);

struct Request {
  std::string method;
  std::string target;  // the path and the query, not decoded
  Headers headers{};
  std::string body{};
  std::string peer{};  // the client's IP address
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
