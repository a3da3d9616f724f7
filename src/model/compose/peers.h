// Finds services that may need each other to become healthy, such as the members of a quorum.
//
// In Compose, a container can be reached before it is healthy. A link leads only to ready
// instances, so such services must count as ready when they listen.
#pragma once

#include <optional>
#include <string>

#include "model/compose/network.h"

namespace cctl::compose {

struct PeerUse {
  std::string peer;
  std::string port;  // of the service, to which the peer connects
};

// nullopt if the service can be healthy before the others start.
std::optional<PeerUse> findPeer(const Service& service, const Services& services,
                                const Network& network);

}  // namespace cctl::compose
