#include "protocol/ingress.h"

#include <algorithm>

#include "base/digest.h"
#include "model/core/address_host.h"
#include "model/core/route.h"
#include "protocol/define.h"

namespace cctl::protocol {

CCTL_DESCRIBE(RouteOptions) {
  v.maybe("sticky", m.sticky), v.maybe("h2c", m.h2c), v.maybe("timeout", m.timeout);
  v.maybe("redirect_to", m.redirect_to), v.maybe("basic_auth", m.basic_auth);
  v.maybe("users", m.users), v.maybe("page", m.page), v.maybe("master", m.master);
}
CCTL_DESCRIBE(IngressRoute) {
  v("host", m.host), v("path", m.path), v("service", m.service), v("port", m.port);
  v("https", m.https), v.maybe("options", m.options);
}
CCTL_DESCRIBE(IngressTable) {
  v("routes", m.routes), v("trusted_proxies", m.trusted_proxies), v("thumbprint", m.thumbprint);
  v("certificates", m.certificates), v("secrets", m.secrets);
  v.maybe("health_path", m.health_path), v.maybe("proxy_protocol", m.proxy_protocol);
  v.maybe("stopped", m.stopped);
}
CCTL_DESCRIBE(IngressListener) {
  v("http2", m.http2), v.maybe("default_certificate", m.default_certificate);
}
CCTL_DESCRIBE(IngressRequest) {}
CCTL_DESCRIBE(IngressStatus) {
  v("table", m.table), v("secrets", m.secrets), v("has_proxy", m.has_proxy), v("busy", m.busy);
  v("problem", m.problem), v.maybe("format", m.format), v.maybe("http2", m.http2);
  v.maybe("has_default_certificate", m.has_default_certificate), v.maybe("flaws", m.flaws);
}
CCTL_DESCRIBE(IngressPutRequest) {
  v("replaces", m.replaces), v("table", m.table), v.maybe("listener", m.listener);
}

CCTL_DEFINE_REQUEST(IngressRequest, "ingress", kNone)
CCTL_DEFINE_REQUEST(IngressPutRequest, "ingress-put", kNewWork)
CCTL_DEFINE_REPLY(IngressStatus)
CCTL_DEFINE_REPLY(IngressTable)
CCTL_DEFINE_REPLY(IngressListener)

std::string digestOfTable(const IngressTable& table) { return sha256Hex(encodeReply(table)); }

IngressListener listenerAfter(const IngressPutRequest& request, IngressListener stored) {
  if (request.listener) stored.http2 = request.listener->http2;
  if (request.table.trusted_proxies.empty())
    stored.default_certificate.clear();
  else if (request.listener && stored.default_certificate.empty())
    stored.default_certificate = request.listener->default_certificate;
  return stored;
}

}  // namespace cctl::protocol
