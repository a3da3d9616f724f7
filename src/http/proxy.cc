#include "http/proxy.h"

#include <arpa/inet.h>

#include <array>
#include <charconv>
#include <cstdlib>

#include "base/base64.h"
#include "base/split.h"
#include "http/message.h"

namespace cctl::http {
namespace {

constexpr uint16_t kDefaultProxyPort = 1080;

std::string firstVariable(std::initializer_list<const char*> names) {
  for (const char* name : names)
    if (const char* value = std::getenv(name); value != nullptr && *value != '\0') return value;
  return "";
}

// One character per bit. Empty if it is not an IP address.
std::string addressBits(const std::string& text) {
  std::array<unsigned char, sizeof(in6_addr)> bytes{};
  const bool is_v6 = text.contains(':');
  if (::inet_pton(is_v6 ? AF_INET6 : AF_INET, text.c_str(), bytes.data()) != 1) return "";
  return fmt::format("{:08b}", fmt::join(bytes.begin(), bytes.begin() + (is_v6 ? 16 : 4), ""));
}

// `network` is an address, or ADDRESS/BITS.
bool isInNetwork(const std::string& bits, std::string_view network) {
  const size_t slash = network.find('/');
  const std::string wanted = addressBits(std::string(network.substr(0, slash)));
  size_t length = wanted.size();
  if (slash != std::string_view::npos)
    std::from_chars(network.data() + slash + 1, network.data() + network.size(), length);
  return wanted.size() == bits.size() && wanted.compare(0, length, bits, 0, length) == 0;
}

bool isInDomain(std::string_view host, std::string_view domain) {
  if (host.ends_with('.')) host.remove_suffix(1);
  if (domain.ends_with('.')) domain.remove_suffix(1);
  if (domain.starts_with('.')) domain.remove_prefix(1);
  return host == domain || host.ends_with(fmt::format(".{}", domain));
}

bool bypassesProxy(const std::string& host, const std::string& no_proxy) {
  const std::string bits = addressBits(host);
  const std::string list = lowerCase(no_proxy);
  for (const std::string_view entry : splitAt(list, ", \t"))
    if (entry == "*" || (bits.empty() ? isInDomain(host, entry) : isInNetwork(bits, entry)))
      return true;
  return false;
}

Result<Proxy> parseProxy(std::string_view text) {
  if (const size_t scheme = text.find("://"); scheme != std::string_view::npos) {
    if (lowerCase(text.substr(0, scheme)) != "http")
      return fail(Code::kBadInput, "only a proxy with an http:// URL is supported");
    text.remove_prefix(scheme + 3);
  }
  Proxy proxy;
  if (const size_t at = text.rfind('@'); at != std::string_view::npos) {
    CCTL_TRY(std::string login, percentDecoded(text.substr(0, at)));
    if (!login.contains(':')) login += ':';
    proxy.authorization = "Basic " + base64Encode(login);
    text.remove_prefix(at + 1);
  }
  CCTL_TRY(proxy.authority, parseAuthority(text.substr(0, text.find('/'))));
  proxy.authority.port = proxy.authority.port.value_or(kDefaultProxyPort);
  return proxy;
}

}  // namespace

// HTTP_PROXY is not read, because a CGI server sets it from the request header Proxy.
ProxySettings proxiesFromEnvironment() {
  return {firstVariable({"http_proxy"}), firstVariable({"https_proxy", "HTTPS_PROXY"}),
          firstVariable({"no_proxy", "NO_PROXY"})};
}

Result<std::optional<Proxy>> proxyFor(const Url& url, const ProxySettings& settings) {
  const std::string& text = url.tls ? settings.https_proxy : settings.http_proxy;
  if (text.empty() || bypassesProxy(url.authority.host, settings.no_proxy)) return std::nullopt;
  Result<Proxy> proxy = parseProxy(text);
  if (!proxy) return fail(proxy.error().context(url.tls ? "https_proxy" : "http_proxy"));
  return std::move(*proxy);
}

}  // namespace cctl::http
