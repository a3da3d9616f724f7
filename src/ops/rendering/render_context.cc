#include "ops/rendering/render_context.h"

#include "ops/artifacts/specs.h"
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
              "cannot render a list of instances: {} is placed on {}, which cannot be reached and "
              "has no known address; set `advertise` for that host",
              peer.instance, peer.host);
}

Result<std::vector<PeerInstance>> withAddresses(Operation& operation, const Placement& placement) {
  for (const Placed& placed : placement)
    if (operation.inventory().findHost(placed.host) != nullptr)
      operation.fleet.begin({placed.host}, Need::kShim);
  std::vector<PeerInstance> peers;
  for (const Placed& placed : placement) {
    CCTL_TRY(std::string address, addressOfPeer(operation, placed));
    peers.push_back({placed.instance.index, placed.host, std::move(address)});
  }
  return peers;
}

// Only the hosts of unpublished members are asked for their addresses.
Result<MemberList> membersOf(Operation& operation, const ServiceName& service,
                             const std::vector<Endpoint>& published) {
  CCTL_TRY(const Desired desired, readDesired(operation.registers, service));
  MemberList members;
  Placement unpublished;
  for (const Placed& one : placementOf(service, desired))
    if (const auto found = std::ranges::find(published, one.instance, &Endpoint::instance);
        found != published.end())
      members.instances.push_back({one.instance.index, found->host, found->address});
    else
      unpublished.push_back(one);
  CCTL_TRY(const auto others, withAddresses(operation, unpublished));
  members.instances.append_range(others);
  // The members' hosts may all be down, which must not keep their clients from starting.
  std::optional<Spec> deployed;
  if (!desired.spec_digest.empty())
    deployed = fetchSpecIfEdited(operation, service, Version(desired.version), desired.spec_digest)
                   .value_or(std::nullopt);
  if (const Manifest* manifest =
          deployed ? &deployed->manifest : operation.inventory().findService(service))
    members.fixed_ports = fixedPortsOf(*manifest);
  return members;
}

}  // namespace

Result<MemberLists> membersFor(Operation& operation, const Inventory& inventory,
                               const Manifest& manifest, const EndpointsByService& endpoints) {
  MemberLists lists;
  for (const ServiceName& service : membersUsedBy(manifest, inventory.templates)) {
    CCTL_TRY(lists[service], membersOf(operation, service, endpoints.at(service)));
  }
  return lists;
}

Result<void> addMemberLists(Operation& operation, const Inventory& inventory,
                            const Manifest& manifest, const Placement& placement,
                            RenderContext& context) {
  if (usesPeers(manifest, inventory.templates)) {
    CCTL_TRY(context.peers, withAddresses(operation, placement));
  }
  if (membersUsedBy(manifest, inventory.templates).empty()) return {};
  CCTL_TRY(const EndpointsByService endpoints, endpointsFor(operation.registers, manifest));
  CCTL_TRY(context.members, membersFor(operation, inventory, manifest, endpoints));
  return {};
}

Result<std::vector<PeerInstance>> placedPeers(Operation& operation, const ServiceName& service) {
  CCTL_TRY(const Desired desired, readDesired(operation.registers, service));
  return withAddresses(operation, placementOf(service, desired));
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
  Placement placement;
  if (usesPeers(manifest, inventory.templates)) {
    CCTL_TRY(const Desired desired, readDesired(operation.registers, manifest.service));
    placement = withMoved(placementOf(manifest.service, desired), instances);
  }
  CCTL_CHECK(addMemberLists(operation, inventory, manifest, placement, *context));
  return setting;
}

}  // namespace cctl::ops
