#include "protocol/containers.h"

#include "protocol/define.h"

namespace cctl::protocol {

CCTL_DESCRIBE(ContainerTrialRequest) {
  v("private_network", m.private_network), v("init", m.init);
  v.maybe("peer_address", m.peer_address), v.maybe("peer_port", m.peer_port);
}
CCTL_DESCRIBE(ContainerTrialReply) { v("problem", m.problem), v("warnings", m.warnings); }
CCTL_DESCRIBE(NatRequest) {}
CCTL_DESCRIBE(NatReply) {
  v("problem", m.problem), v("warnings", m.warnings), v("changes", m.changes);
}

CCTL_DEFINE_REQUEST(NatRequest, "nat", kNone)
CCTL_DEFINE_REPLY(NatReply)
CCTL_DEFINE_REQUEST(ContainerTrialRequest, "container-trial", kNone)
CCTL_DEFINE_REPLY(ContainerTrialReply)

}  // namespace cctl::protocol
