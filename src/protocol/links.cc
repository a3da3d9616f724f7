#include "protocol/links.h"

#include "protocol/define.h"

namespace cctl::protocol {

bool isSameLink(const Link& a, const Link& b) {
  return a.service == b.service && a.name == b.name && a.target == b.target && a.port == b.port &&
         a.instance == b.instance && a.to_loopback == b.to_loopback &&
         a.follows_primary == b.follows_primary;
}

CCTL_DESCRIBE(LinksReserveRequest) {
  v("links", m.links), v("pool_low", m.pool_low), v("pool_high", m.pool_high);
}
CCTL_DESCRIBE(ReservedLinks) { v("links", m.links); }
CCTL_DESCRIBE(LinksStoppedRequest) { v("target", m.target), v("revision", m.revision); }
CCTL_DESCRIBE(PrimaryRequest) { v("service", m.service); }
CCTL_DESCRIBE(PrimaryReply) { v("settled", m.is_settled), v.maybe("index", m.index); }
CCTL_DESCRIBE(LinksRequest) {}
CCTL_DESCRIBE(LinksReply) { v("links", m.links); }

CCTL_DEFINE_REQUEST(LinksReserveRequest, "links-reserve", kNewWork)
CCTL_DEFINE_REQUEST(LinksStoppedRequest, "links-stopped", kChange)
CCTL_DEFINE_REQUEST(LinksRequest, "links", kNone)
CCTL_DEFINE_REQUEST(PrimaryRequest, "primary", kNone)
CCTL_DEFINE_REPLY(PrimaryReply)
CCTL_DEFINE_REPLY(ReservedLinks)
CCTL_DEFINE_REPLY(LinksReply)

}  // namespace cctl::protocol
