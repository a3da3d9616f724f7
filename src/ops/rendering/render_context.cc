#include "ops/rendering/render_context.h"

#include "ops/checkout/inventory_commit.h"
#include "ops/fleet/fixed_address.h"
#include "ops/plan/handovers.h"
#include "ops/secrets/value_keepers.h"

namespace cctl::ops {
namespace {

Result<std::string> addressOfPeer(Operation& operation, const Placed& peer) {
  const Host* known = operation.inventory().findHost(peer.host);
  if (known != nullptr) {
    if (const auto host = operation.fleet.await(peer.host)) return (*host)->published_address;
    if (auto address = fixedAddressOf(*known)) return std::move(*address);
  }
  CCTL_TRY(const ServiceEndpoints published,
           readEndpoints(operation.registers, peer.instance.service));
  for (const Endpoint& endpoint : published.endpoints)
    if (endpoint.host == peer.host) return endpoint.address;
  if (known != nullptr)
    if (auto address = known->publishedAddress()) return std::move(*address);
  return fail(Code::kUnreachable,
              "cannot render `peers`: {} is placed on {}, which cannot be reached and has no known "
              "address; set "
              "`advertise` for that host",
              peer.instance, peer.host);
}

}  // namespace

Result<std::vector<PeerInstance>> peersFor(Operation& operation, const Inventory& inventory,
                                           const Manifest& manifest, const Placement& placement) {
  std::vector<PeerInstance> peers;
  if (!usesPeers(manifest, inventory.templates)) return peers;
  for (const Placed& placed : placement)
    if (operation.inventory().findHost(placed.host) != nullptr)
      operation.fleet.begin({placed.host}, Need::kShim);
  for (const Placed& placed : placement) {
    CCTL_TRY(std::string address, addressOfPeer(operation, placed));
    peers.push_back({placed.instance.index, placed.host, std::move(address)});
  }
  return peers;
}

Result<RunSetting> withDeployedContext(Operation& operation, RunSetting setting,
                                       const Placement& instances) {
  if (setting.context) return setting;
  const Inventory& inventory = *setting.inventory;
  const Manifest& manifest = *setting.manifest;
  const auto context = std::make_shared<RenderContext>();
  setting.context = context;
  CCTL_TRY(RolloutValues values, recordedValues(operation, setting, hostsOf(instances)));
  for (const auto& [id, host] : instances) {
    if (!values.uses_variables || variablesOf(values.variables, host) != nullptr) continue;
    if (operation.secrets.runs_sources) CCTL_CHECK(checkCommitted(operation));
    operation.warnOnce(
        id.service.str(),
        fmt::format("no reachable host keeps its variables for {}, so {} gets the inventory's",
                    host, id));
  }
  context->secrets = std::move(values.secrets);
  context->variables = std::move(values.variables);
  if (!usesPeers(manifest, inventory.templates)) return setting;
  CCTL_TRY(const Desired desired, readDesired(operation.registers, manifest.service));
  CCTL_TRY(context->peers, peersFor(operation, inventory, manifest,
                                    withMoved(placementOf(manifest.service, desired), instances)));
  return setting;
}

}  // namespace cctl::ops
