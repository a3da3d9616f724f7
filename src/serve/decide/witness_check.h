// Chooses the check with which another host can try an instance. Pure.
#pragma once

#include <optional>

#include "model/config/manifest.h"
#include "model/core/endpoint.h"
#include "protocol/endpoint_probe.h"

namespace cctl::serve {

struct WitnessCheck {
  std::string port;                        // its name
  protocol::EndpointProbeRequest request;  // without an address and a port
  bool shows_readiness = false;            // it is the manifest's `ready`

  // Nullopt if the endpoint lacks the port.
  std::optional<protocol::EndpointProbeRequest> requestFor(const Endpoint& endpoint) const;
};

// The HTTP or gRPC check of `ready`, or else that of `live`, or else a TCP connection. Nullopt if
// the service has no TCP port that another host can reach.
std::optional<WitnessCheck> witnessCheckOf(const Manifest& manifest);

}  // namespace cctl::serve
