// The requests about containers (PROTOCOL.md, "Images").
#pragma once

#include <string>
#include <vector>

#include "model/core/container.h"
#include "protocol/declare.h"
#include "protocol/messages.h"

namespace cctl::protocol {

// Starts a container that needs no image and exits at once.
struct ContainerTrialRequest {
  bool private_network = false;
  bool init = false;
  std::string peer_address{};  // an IPv4 address that the container connects to; may be empty
  int peer_port = 0;
};

struct ContainerTrialReply {
  std::string problem{};  // empty: it ran
  std::vector<std::string> warnings{};
};

// Listed by a shim that serves NatRequest, and knows ContainerSettings::outbound.

inline bool wantsNat(const ContainerSettings& settings) {
  return !settings.host_network &&
         (settings.outbound == Outbound::kNat ||
          (settings.outbound == Outbound::kDefault && settings.prefers_nat));
}

// Sets the host up for NAT. A container's start does that too, but cannot report it.
struct NatRequest {};

struct NatReply {
  std::string problem{};  // empty: NAT works
  std::vector<std::string> warnings{};
  std::string changes{};  // what was done to the host; only the first reply has it
};

CCTL_DECLARE_REQUEST(NatRequest);
CCTL_DECLARE_REPLY(NatReply);
CCTL_DECLARE_REQUEST(ContainerTrialRequest);
CCTL_DECLARE_REPLY(ContainerTrialReply);

}  // namespace cctl::protocol
