#include "shim/supervise/http_response.h"

#include <strings.h>

#include <algorithm>
#include <charconv>
#include <optional>

namespace cctl::shim {
namespace {

struct HttpFraming {
  std::optional<size_t> length;
  bool chunked = false;
};

// Removes one complete line from `text` and returns it without its CRLF or LF.
std::optional<std::string_view> takeHttpLine(std::string_view& text) {
  const size_t end = text.find('\n');
  if (end == std::string_view::npos) return std::nullopt;
  std::string_view line = text.substr(0, end);
  text.remove_prefix(end + 1);
  if (line.ends_with('\r')) line.remove_suffix(1);
  return line;
}

std::optional<size_t> leadingNumber(std::string_view text, int base) {
  size_t number = 0;
  if (std::from_chars(text.begin(), text.end(), number, base).ec != std::errc())
    return std::nullopt;
  return number;
}

int httpStatusOf(std::string_view line) {
  if (line.size() < 12 || !line.starts_with("HTTP/1.") || line[8] != ' ') return 0;
  return static_cast<int>(leadingNumber(line.substr(9, 3), 10).value_or(0));
}

// Removes `prefix` and any following blanks from `text`, ignoring case.
bool skipHttpToken(std::string_view& text, std::string_view prefix) {
  // NOLINTNEXTLINE(bugprone-suspicious-stringview-data-usage): the call has the length
  if (text.size() < prefix.size() || ::strncasecmp(text.data(), prefix.data(), prefix.size()) != 0)
    return false;
  text.remove_prefix(std::min(text.find_first_not_of(" \t", prefix.size()), text.size()));
  return true;
}

// Removes the header section from `text`. Returns nothing if it is incomplete.
std::optional<HttpFraming> takeHttpHeaders(std::string_view& text) {
  HttpFraming framing;
  while (auto line = takeHttpLine(text)) {
    if (line->empty()) return framing;
    if (skipHttpToken(*line, "content-length:"))
      framing.length = leadingNumber(*line, 10);
    else if (skipHttpToken(*line, "transfer-encoding:"))
      framing.chunked = skipHttpToken(*line, "chunked");
  }
  return std::nullopt;
}

// Appends the chunks to `body`. Returns true after the last chunk and the trailer section.
bool readHttpChunks(std::string_view text, std::string& body) {
  while (const auto line = takeHttpLine(text)) {
    const auto size = leadingNumber(*line, 16);
    if (!size) return false;
    if (*size == 0) return takeHttpHeaders(text).has_value();
    body += text.substr(0, *size);
    text.remove_prefix(std::min(*size, text.size()));
    takeHttpLine(text);
  }
  return false;
}

}  // namespace

HttpResponse parseHttpResponse(std::string_view received) {
  while (const auto line = takeHttpLine(received)) {
    const int status = httpStatusOf(*line);
    const std::string_view rest = received;
    const auto framing = takeHttpHeaders(received);
    if (status / 100 == 1 && status != 101) {  // 101 Switching Protocols is final
      if (framing) continue;
      break;
    }
    HttpResponse response{std::string(*line), status, {}, false};
    if (!framing) return response;
    response.head = rest.substr(0, rest.size() - received.size());
    if (status == 101 || status == 204 || status == 304) {
      response.complete = true;
    } else if (framing->chunked) {
      response.complete = readHttpChunks(received, response.body);
    } else {
      response.body = received.substr(0, framing->length.value_or(received.size()));
      response.complete = framing->length == response.body.size();
    }
    return response;
  }
  return {};
}

std::string httpHeaderOf(std::string_view head, const std::string& name) {
  while (auto line = takeHttpLine(head))
    if (skipHttpToken(*line, name + ":")) return std::string(*line);
  return "";
}

bool isAcceptedStatus(int status, const std::vector<int>& accepted) {
  if (accepted.empty()) return status >= 200 && status <= 399;
  return std::find(accepted.begin(), accepted.end(), status) != accepted.end();
}

}  // namespace cctl::shim
