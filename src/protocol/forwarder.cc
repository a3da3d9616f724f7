#include "protocol/forwarder.h"

#include "protocol/define.h"

namespace cctl::protocol {

CCTL_DESCRIBE(TcpAddress) { v("ip", m.ip), v("port", m.port), v.maybe("source", m.source); }
CCTL_DESCRIBE(SuspectMessage) { v("address", m.address); }
CCTL_DESCRIBE(ZoneShare) {
  v("addresses", m.addresses), v("weight", m.weight), v.maybe("own", m.is_own);
}
CCTL_DESCRIBE(RouteMessage) {
  v("link", m.link), v("ready", m.ready), v.maybe("stopped", m.stopped);
  v.maybe("resets_others", m.resets_others), v.maybe("silent", m.silent);
  v.maybe("zones", m.zones);
}
CCTL_DESCRIBE(UnrouteMessage) { v("local_port", m.local_port); }
CCTL_DESCRIBE(EntranceMessage) { v("local_port", m.local_port); }
CCTL_DESCRIBE(RetireMessage) {}
CCTL_DESCRIBE(SurveyMessage) { v("id", m.id), v.maybe("to", m.to); }
CCTL_DESCRIBE(GreetingMessage) {
  v("format", m.format), v("digest", m.digest), v("retired", m.retired);
}
CCTL_DESCRIBE(UseMessage) {
  v("service", m.service), v("target", m.target), v("connections", m.connections);
}
CCTL_DESCRIBE(ShortageMessage) { v("service", m.service), v("held", m.held), v("most", m.most); }
CCTL_DESCRIBE(LinkCounts) {
  v("local_port", m.local_port), v("open", m.open), v("waiting", m.waiting), v("failed", m.failed);
  v.maybe("connected", m.connected), v.maybe("crossed", m.crossed);
}
CCTL_DESCRIBE(ForwardedConnection) {
  v("client", m.client), v("listener", m.listener), v("local", m.local), v("peer", m.peer);
  v.maybe("runner", m.runner);
}
CCTL_DESCRIBE(ReportMessage) {
  v("id", m.id), v("links", m.links), v("connections", m.connections);
}

CCTL_DEFINE_REQUEST(RouteMessage, "route", kNone)
CCTL_DEFINE_REQUEST(UnrouteMessage, "unroute", kNone)
CCTL_DEFINE_REQUEST(EntranceMessage, "entrance", kNone)
CCTL_DEFINE_REQUEST(RetireMessage, "retire", kNone)
CCTL_DEFINE_REQUEST(SurveyMessage, "survey", kNone)
CCTL_DEFINE_REQUEST(GreetingMessage, "greeting", kNone)
CCTL_DEFINE_REQUEST(ReportMessage, "report", kNone)
CCTL_DEFINE_REQUEST(SuspectMessage, "suspect", kNone)
CCTL_DEFINE_REQUEST(UseMessage, "use", kNone)
CCTL_DEFINE_REQUEST(ShortageMessage, "shortage", kNone)

}  // namespace cctl::protocol
