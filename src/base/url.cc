#include "base/url.h"

#include <arpa/inet.h>

#include <algorithm>
#include <cctype>
#include <charconv>
#include <memory>

namespace cctl {
namespace {

bool isControlByte(char c) { return static_cast<unsigned char>(c) < ' ' || c == '\x7f'; }

std::string foldedUrlPart(std::string_view text) {
  std::string lower(text);
  for (char& c : lower) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
  return lower;
}

bool isHostCharacter(char c) {
  return std::isalnum(static_cast<unsigned char>(c)) != 0 || c == '.' || c == '-' || c == '_';
}

template <typename Number>
std::optional<Number> wholeNumber(std::string_view text, int base) {
  Number number = 0;
  const auto parsed = std::from_chars(text.data(), text.data() + text.size(), number, base);
  return parsed.ec == std::errc() && parsed.ptr == std::to_address(text.end())
             ? std::optional(number)
             : std::nullopt;
}

}  // namespace

std::string percentEncoded(std::string_view text) {
  std::string encoded;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    const bool is_safe = std::isalnum(byte) != 0 || std::string_view("-._~").contains(c);
    encoded += is_safe ? std::string{c} : fmt::format("%{:02X}", byte);
  }
  return encoded;
}

Result<std::string> percentDecoded(std::string_view text, char plus) {
  std::string decoded;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] != '%') {
      decoded += text[i] == '+' ? plus : text[i];
      continue;
    }
    const auto byte = wholeNumber<unsigned char>(text.substr(i + 1, 2), 16);
    if (!byte || i + 2 >= text.size())
      return fail(Code::kBadInput, "the URL has an invalid percent escape");
    decoded += static_cast<char>(*byte);
    i += 2;
  }
  if (std::any_of(decoded.begin(), decoded.end(), isControlByte))
    return fail(Code::kBadInput, "the URL contains a control character");
  return decoded;
}

std::string Authority::text() const {
  const std::string name = !host.contains(':') ? host : "[" + host + "]";
  return port ? fmt::format("{}:{}", name, *port) : name;
}

Result<Authority> parseAuthority(std::string_view text) {
  const bool bracketed = text.starts_with('[') && text.contains(']');
  const size_t end = bracketed ? text.find(']') + 1 : std::min(text.find(':'), text.size());
  Authority authority{foldedUrlPart(bracketed ? text.substr(1, end - 2) : text.substr(0, end))};
  const std::string& host = authority.host;
  in6_addr ignored{};
  const bool valid = bracketed
                         ? ::inet_pton(AF_INET6, host.c_str(), &ignored) == 1
                         : !host.empty() && std::all_of(host.begin(), host.end(), isHostCharacter);
  if (!valid) return fail(Code::kBadInput, "expected HOST, HOST:PORT or [IPV6]:PORT");
  if (end == text.size() || text.substr(end) == ":") return authority;
  if (text[end] == ':') authority.port = wholeNumber<uint16_t>(text.substr(end + 1), 10);
  if (!authority.port) return fail(Code::kBadInput, "the port must be a number up to 65535");
  return authority;
}

Result<Url> parseUrl(std::string_view text) {
  Url url;
  const std::string scheme = foldedUrlPart(text.substr(0, 8));
  url.tls = scheme == "https://";
  if (!url.tls && !scheme.starts_with("http://"))
    return fail(Code::kBadInput, "the URL must start with http:// or https://");
  if (!std::all_of(text.begin(), text.end(), [](char c) { return c > ' ' && c < '\x7f'; }))
    return fail(Code::kBadInput, "the URL must be printable ASCII without spaces");
  text = text.substr(0, text.find('#')).substr(text.find("//") + 2);
  const size_t end = std::min(text.find_first_of("/?"), text.size());
  if (text.substr(0, end).contains('@'))
    return fail(Code::kBadInput, "the URL must not contain a user name or a password");
  CCTL_TRY(url.authority, parseAuthority(text.substr(0, end)));
  if (url.authority.port == 0) return fail(Code::kBadInput, "the port must not be 0");
  url.target = text.substr(end);
  if (!url.target.starts_with('/')) url.target.insert(0, 1, '/');
  return url;
}

}  // namespace cctl
