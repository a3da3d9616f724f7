#include "protocol/client_traces.h"

#include "protocol/define.h"

namespace cctl::protocol {

CCTL_DESCRIBE(WatchersRequest) { v("service", m.service); }
CCTL_DESCRIBE(NamingWatcher) {
  v("pid", m.pid), v("command", m.command), v.maybe("instance", m.instance);
  v.maybe("only_looked_up", m.only_looked_up);
}
CCTL_DESCRIBE(WatchersReply) { v("watchers", m.watchers); }
CCTL_DESCRIBE(TracesRequest) { v("service", m.service), v.maybe("to", m.to); }
CCTL_DESCRIBE(ConnectionEnds) { v("client", m.client), v("server", m.server); }
CCTL_DESCRIBE(ServedPort) {
  v("index", m.index), v("name", m.name), v("number", m.number);
  v.maybe("checked_by_command", m.is_checked_by_command);
}
CCTL_DESCRIBE(TracesReply) {
  v("ports", m.ports), v("open", m.open), v("ended", m.ended), v("checks", m.checks);
}

CCTL_DEFINE_REQUEST(WatchersRequest, "watchers", kNone)
CCTL_DEFINE_REQUEST(TracesRequest, "traces", kNone)
CCTL_DEFINE_REPLY(WatchersReply)
CCTL_DEFINE_REPLY(TracesReply)

}  // namespace cctl::protocol
