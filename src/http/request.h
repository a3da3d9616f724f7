// What the request line and the Host header of a received request mean (RFC 9112, section 3).
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "http/parser.h"

namespace cctl::http {

// An absolute target is split into the path and the Host header, and HEAD becomes GET. kBadInput
// for a Host header that is invalid or repeated, or missing in HTTP/1.1.
[[nodiscard]] Result<Request> requestOf(ParsedMessage message);

struct RequestTarget {
  std::vector<std::string> path;  // decoded segments; empty for "/"
  std::vector<std::pair<std::string, std::string>> query;
};
// Refuses (kBadInput) empty and dot segments, encoded slashes and control characters, so that a
// path has only one meaning. Errors do not quote the target, because its query may hold a token.
[[nodiscard]] Result<RequestTarget> parseRequestTarget(std::string_view text);

}  // namespace cctl::http
