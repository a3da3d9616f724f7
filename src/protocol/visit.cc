#include "protocol/visit.h"

#include "protocol/define.h"

namespace cctl::protocol {

CCTL_DESCRIBE(VisitRequest) { v("urls", m.urls); }
CCTL_DESCRIBE(PageAnswer) {
  v("status", m.status), v.maybe("location", m.location), v.maybe("service", m.service);
  v.maybe("index", m.index), v.maybe("host", m.host);
}
CCTL_DESCRIBE(VisitReply) { v("pages", m.pages); }

CCTL_DEFINE_REQUEST(VisitRequest, "visit", kNone)
CCTL_DEFINE_REPLY(VisitReply)

}  // namespace cctl::protocol
