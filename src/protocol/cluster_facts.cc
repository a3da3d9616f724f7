#include "protocol/cluster_facts.h"

#include "protocol/define.h"

namespace cctl::protocol {

CCTL_DESCRIBE(ClusterReleaseRequest) { v("release", m.release); }
CCTL_DESCRIBE(PeersRequest) { v("services", m.services), v("hosts", m.hosts); }

CCTL_DEFINE_REQUEST(ClusterReleaseRequest, "cluster-release", kNewWork)
CCTL_DEFINE_REQUEST(PeersRequest, "peers", kNewWork)

}  // namespace cctl::protocol
