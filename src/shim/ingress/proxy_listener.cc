#include "shim/ingress/proxy_listener.h"

#include <algorithm>

#include "model/core/host_paths.h"
#include "model/core/route.h"
#include "shim/ingress/old_haproxy.h"

namespace cctl::shim {

std::set<std::string> hostsWithH2c(const protocol::IngressTable& table) {
  std::set<std::string> hosts;
  for (const protocol::IngressRoute& route : table.routes)
    if (route.options.h2c && route.options.redirect_to.empty()) hosts.insert(route.host);
  return hosts;
}

bool certificateNeedsHttp2(const protocol::IngressTable& table, const std::string& host) {
  return std::ranges::any_of(hostsWithH2c(table), [&](const std::string& h2c) {
    return host == protocol::kDefaultCertificateName || h2c == host ||
           h2c == wildcardHostOf(host) ||
           (host == wildcardHostOf(h2c) && !table.certificates.contains(h2c));
  });
}

// A certificate's own `alpn` overrides that of the port. Without TLS, a client chooses HTTP/2
// before it names a host.
std::string publicBinds(const protocol::IngressTable& table,
                        const protocol::IngressListener& listener) {
  const std::string binds =
      fmt::format("  bind fd@3\n  bind fd@4 ssl crt-list {}{}", paths::kIngressCertificateList,
                  listener.default_certificate.empty() ? " strict-sni" : "");
  std::string on = binds + " alpn h2,http/1.1\n";
  std::string off = binds + " alpn http/1.1\n";
  if (hostsWithH2c(table).empty()) off += "  option disable-h2-upgrade\n";
  if (listener.http2 == protocol::kHttp2On) return on;
  if (listener.http2 == protocol::kHttp2Off) return off;
  return ifHttp2IsSound(on, off);
}

}  // namespace cctl::shim
