// Chooses the proxy for a URL, by the environment variables that curl reads.
#pragma once

#include <optional>
#include <string>

#include "base/url.h"

namespace cctl::http {

// Empty: not set.
struct ProxySettings {
  std::string http_proxy{};   // [http://][USER:PASSWORD@]HOST[:PORT]
  std::string https_proxy{};  // the same
  std::string no_proxy{};     // "*", or a list of domains, addresses and networks
};
ProxySettings proxiesFromEnvironment();

struct Proxy {
  Authority authority;          // with a port
  std::string authorization{};  // the value of Proxy-Authorization; may be empty
};
// nullopt for a direct connection. Errors (kBadInput) name the variable, but do not quote it.
[[nodiscard]] Result<std::optional<Proxy>> proxyFor(const Url& url, const ProxySettings& settings);

}  // namespace cctl::http
