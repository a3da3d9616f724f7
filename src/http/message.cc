#include "http/message.h"
#include <charconv>
#include <ctime>

namespace cctl::http {

std::optional<std::string> findHeader(const Headers& headers, std::string_view name) {
  for (const auto& [candidate, value] : headers)
    if (candidate == name) return value;
  return std::nullopt;
}

std::optional<WallTime> retryAfter(const Headers& headers, WallTime now) {
  const std::string value = findHeader(headers, "retry-after").value_or("");
  const char* end = value.data() + value.size();
  if (uint32_t seconds = UINT32_MAX;
      !value.empty() && std::from_chars(value.data(), end, seconds).ptr == end)
    return now + std::chrono::seconds(seconds);
  std::tm date{};
  if (::strptime(value.c_str(), "%a, %d %b %Y %H:%M:%S GMT", &date) == nullptr) return std::nullopt;
  return WallTime(std::chrono::seconds(::timegm(&date)));
}

std::string lowerCase(std::string_view text) {
  std::string lower(text);
  for (char& c : lower)
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  return lower;
}

}  // namespace cctl::http
