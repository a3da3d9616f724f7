// The requests about the links of a host (PROTOCOL.md, "Links").
#pragma once

#include <vector>

#include "protocol/declare.h"

namespace cctl::protocol {

// Listed in HelloReply::features by a shim that serves these requests and GenerationSpec::links.
constexpr char kConnectFeature[] = "connect";

// Gives each link its loopback port: the one that it already has on this host, or else a free one
// of the pool, which is held for a minute. A link forwards once a generation or a run has it.
struct LinksReserveRequest {
  std::vector<Link> links;
  int pool_low = 0;
  int pool_high = 0;
};
struct ReservedLinks {
  std::vector<Link> links;  // in the order of the request
};

struct LinksRequest {};
struct LinksReply {
  std::vector<LinkStatus> links;
};

// Whether the two may share a loopback port: they differ at most in `wait` and `local_port`.
bool isSameLink(const Link& a, const Link& b);

CCTL_DECLARE_REQUEST(LinksReserveRequest);
CCTL_DECLARE_REQUEST(LinksRequest);
CCTL_DECLARE_REPLY(ReservedLinks);
CCTL_DECLARE_REPLY(LinksReply);

}  // namespace cctl::protocol
