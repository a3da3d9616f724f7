#include "ops/doctor/container_trial.h"

#include <algorithm>

#include "model/place/placement.h"
#include "ops/core/operation.h"
#include "ops/fleet/shim_client.h"
#include "protocol/diagnostics.h"

namespace cctl::ops {
namespace {

constexpr size_t kTrialPeersTried = 3;

// Chooses an SSH server for the container to connect to. The host itself must reach it, so that a
// failure is the container's. Each host begins with the next one, because sshd limits the
// connections that have not logged in.
void chooseTrialPeer(HostConnection& host, HostPool& fleet, const std::vector<HostName>& peers,
                     protocol::ContainerTrialRequest& request, const CancelToken* cancel) {
  const auto own = static_cast<size_t>(std::ranges::find(peers, host.name) - peers.begin());
  for (size_t step = 1; step < peers.size() && step <= kTrialPeersTried; ++step) {
    const auto peer = fleet.await(peers[(own + step) % peers.size()]);
    if (!peer) continue;
    const std::string& address = (*peer)->published_address;
    if (address.contains(':') || address.starts_with("127.")) continue;
    const auto reached = host.shim->call<protocol::ReachReply>(
        protocol::ReachRequest{address, {(*peer)->linkInfo().port}}, Deadline::in(kRequestTimeout),
        cancel);
    if (!reached || reached->answering.empty()) continue;
    request.peer_address = address;
    request.peer_port = reached->answering.front();
    return;
  }
}

}  // namespace

Result<protocol::ContainerTrialReply> tryContainer(HostConnection& host, HostPool& fleet,
                                                   const std::vector<HostName>& peers,
                                                   const CancelToken* cancel) {
  const Inventory& inventory = fleet.inventory();
  protocol::ContainerTrialRequest request;
  bool is_needed = false;
  for (const auto& [name, manifest] : inventory.services) {
    if (!manifest.container ||
        std::ranges::count(eligibleHosts(inventory, manifest), host.name) == 0)
      continue;
    is_needed = true;
    request.private_network |= manifest.hasPrivateNetwork();
    request.init |= manifest.container->init;
  }
  if (!is_needed || host.bare) return protocol::ContainerTrialReply();
  if (request.private_network) chooseTrialPeer(host, fleet, peers, request, cancel);
  return host.shim->call<protocol::ContainerTrialReply>(request, Deadline::in(kRequestTimeout),
                                                        cancel);
}

}  // namespace cctl::ops
