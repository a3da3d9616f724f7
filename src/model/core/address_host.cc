#include "model/core/address_host.h"

#include <arpa/inet.h>

#include <algorithm>
#include <array>

#include "model/core/route.h"
#include "model/core/utf8.h"

namespace cctl {

bool isAddressHost(std::string_view text) {
  return text.starts_with('[') || std::ranges::count(text, ':') > 1 ||
         (!text.empty() && text.find_first_not_of("0123456789.:/") == std::string_view::npos);
}

Result<std::string> parseAddressHost(std::string_view text) {
  const bool has_brackets = text.starts_with('[') && text.ends_with(']');
  const std::string bare(has_brackets ? text.substr(1, text.size() - 2) : text);
  const int family = has_brackets || bare.contains(':') ? AF_INET6 : AF_INET;
  in6_addr address{};
  if (!isAlphanumericOr(".:", bare) || ::inet_pton(family, bare.c_str(), &address) != 1)
    return fail(Code::kBadInput,
                "\"{}\" is not an IP address; write like 192.0.2.7 or 2001:db8::7, without a "
                "scheme or port",
                printable(text));
  std::array<char, INET6_ADDRSTRLEN> buffer{};
  const std::string host = ::inet_ntop(family, &address, buffer.data(), buffer.size());
  if (host == "0.0.0.0" || host == "::" || (family == AF_INET6 && host.contains('.')))
    return fail(Code::kBadInput, "visitors cannot use {}; write the address of an ingress host",
                host);
  return family == AF_INET6 ? fmt::format("[{}]", host) : host;
}

}  // namespace cctl
