#include "model/core/route.h"

#include <arpa/inet.h>

#include <algorithm>
#include <charconv>

#include "base/split.h"
#include "model/core/address_host.h"
#include "model/core/utf8.h"

namespace cctl {

bool isAlphanumericOr(std::string_view others, std::string_view text) {
  return !text.empty() && std::ranges::all_of(text, [&](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           others.contains(c);
  });
}

Result<std::string> parseDnsName(std::string_view text) {
  const std::vector<std::string_view> labels = splitAt(text, ".");
  const auto is_label = [](std::string_view label) {
    return isAlphanumericOr("-", label) && label.size() <= 63 && label.front() != '-' &&
           label.back() != '-';
  };
  if (text.size() > 253 || !std::ranges::all_of(labels, is_label) ||
      labels.back().find_first_not_of("0123456789") == std::string_view::npos)
    return fail(Code::kBadInput,
                "\"{}\" is not a DNS name; write like shop.example.com, in ASCII and without a "
                "scheme, port or wildcard",
                printable(text));
  std::string host(text);
  for (char& c : host)
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  return host;
}

Result<std::string> parseRouteHost(std::string_view text) {
  if (isAddressHost(text)) return parseAddressHost(text);
  if (!text.contains('*')) return parseDnsName(text);
  if (isWildcardHost(text) && text.size() <= 253 && std::ranges::count(text, '.') > 1)
    if (const auto domain = parseDnsName(text.substr(2))) return "*." + *domain;
  return fail(Code::kBadInput, "\"{}\" is not a wildcard name; write like \"*.example.com\"",
              printable(text));
}

std::string wildcardHostOf(std::string_view host) {
  return fmt::format("*{}", host.substr(std::min(host.find('.'), host.size())));
}

bool HttpRoute::isHttpsOnly() const { return isWildcardHost(host) || !master.empty(); }

Result<std::string> parseRoutePath(std::string_view text) {
  if (text == "/") return std::string(text);
  const std::string_view path = text.substr(0, text.size() - (text.ends_with('/') ? 1 : 0));
  const auto is_segment = [](std::string_view segment) {
    return isAlphanumericOr("-._~", segment) && segment != "." && segment != "..";
  };
  if (!path.starts_with('/') || path.size() > 255 ||
      !std::ranges::all_of(splitAt(path.substr(1), "/"), is_segment))
    return fail(
        Code::kBadInput,
        "\"{}\" is not a path prefix; write like /api/v1, with letters, digits and \"-._~\"",
        printable(text));
  return std::string(path);
}

Result<std::string> parseNetwork(std::string_view text) {
  const std::vector<std::string_view> parts = splitAt(text, "/");
  const bool is_v6 = text.contains(':');
  in6_addr address{};
  bool is_valid =
      isAlphanumericOr(".:/", text) && parts.size() <= 2 &&
      ::inet_pton(is_v6 ? AF_INET6 : AF_INET, std::string(parts[0]).c_str(), &address) == 1;
  if (is_valid && parts.size() == 2) {
    unsigned bits = 0;
    std::from_chars(parts[1].data(), parts[1].data() + parts[1].size(), bits);
    is_valid = std::to_string(bits) == parts[1] && bits <= (is_v6 ? 128u : 32u);
  }
  if (is_valid) return std::string(text);
  return fail(Code::kBadInput, "\"{}\" is not an IP address or network; write like 10.0.0.0/24",
              printable(text));
}

}  // namespace cctl
