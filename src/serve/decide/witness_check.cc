#include "serve/decide/witness_check.h"

#include <algorithm>

namespace cctl::serve {
namespace {

using protocol::EndpointCheck;

// The limit of a local check may be too short for one across the network.
constexpr Millis kShortestWitnessTimeout{2'000};

bool isOpenToOtherHosts(const Manifest& manifest, const std::string& name) {
  const Port* port = manifest.findPort(name);
  return port != nullptr && !port->local && !port->udp;
}

std::optional<WitnessCheck> remoteFormOf(const Manifest& manifest, const Probe& probe,
                                         Millis timeout) {
  WitnessCheck check;
  if (const auto* http = std::get_if<HttpProbe>(&probe)) {
    check.port = http->port;
    check.request = {.check = EndpointCheck::kHttp,
                     .path = http->path,
                     .host = http->host,
                     .statuses = http->statuses};
  } else if (const auto* grpc = std::get_if<GrpcProbe>(&probe)) {
    check.port = grpc->port;
    check.request = {.check = EndpointCheck::kGrpc, .path = grpc->service};
  }
  check.request.timeout = std::max(timeout, kShortestWitnessTimeout);
  return isOpenToOtherHosts(manifest, check.port) ? std::optional(check) : std::nullopt;
}

}  // namespace

std::optional<protocol::EndpointProbeRequest> WitnessCheck::requestFor(
    const Endpoint& endpoint) const {
  const auto number = endpoint.ports.find(port);
  if (number == endpoint.ports.end()) return std::nullopt;
  protocol::EndpointProbeRequest filled = request;
  filled.address = endpoint.address;
  filled.port = number->second;
  return filled;
}

std::optional<WitnessCheck> witnessCheckOf(const Manifest& manifest) {
  const Health& health = manifest.health;
  if (auto check = remoteFormOf(manifest, health.ready, health.ready_timeout.value_or(Millis(0)))) {
    check->shows_readiness = true;
    return check;
  }
  if (health.live)
    if (auto check =
            remoteFormOf(manifest, health.live->probe, health.live->timeout.value_or(Millis(0))))
      return check;
  if (const auto* tcp = std::get_if<TcpProbe>(&health.ready);
      tcp != nullptr && isOpenToOtherHosts(manifest, tcp->port))
    return WitnessCheck{tcp->port, {}, true};
  for (const Port& port : manifest.ports)
    if (isOpenToOtherHosts(manifest, port.name)) return WitnessCheck{port.name, {}, false};
  return std::nullopt;
}

}  // namespace cctl::serve
