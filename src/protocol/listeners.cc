#include "protocol/listeners.h"

#include "protocol/define.h"

namespace cctl::protocol {

CCTL_DESCRIBE(ListenersRequest) {
  v("service", m.service), v("index", m.index), v("ports", m.ports);
}
CCTL_DESCRIBE(ProgramListener) { v("address", m.address), v("port", m.port); }
CCTL_DESCRIBE(ListenersReply) { v("listeners", m.listeners); }

CCTL_DEFINE_REQUEST(ListenersRequest, "listeners", kNone)
CCTL_DEFINE_REPLY(ListenersReply)

}  // namespace cctl::protocol
