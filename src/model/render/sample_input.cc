// The made-up values with which templates are checked before anything is contacted.
#include "model/place/rules.h"
#include "model/render/render.h"
#include "model/render/secret_uses.h"

namespace cctl {
namespace {

std::map<std::string, uint16_t> samplePorts(const Manifest& manifest, const PortRange& range) {
  std::map<std::string, uint16_t> ports;
  for (const Port& port : manifest.ports)
    ports[port.name] =
        port.fixed.value_or(static_cast<uint16_t>(range.first + ports.size() % range.size()));
  return ports;
}

std::string sampleAddress(const Host* host) {
  return host == nullptr ? "192.0.2.1" : host->publishedAddress().value_or("192.0.2.1");
}

Version sampleVersion(const Manifest& manifest) {
  return Version(manifest.has_release ? "1.0.0" : kSystemVersion);
}

Endpoint sampleEndpoint(const Inventory& inventory, const Manifest& manifest) {
  const auto hosts = eligibleHosts(inventory, manifest);
  Endpoint endpoint;
  endpoint.instance = {manifest.service, 0};
  if (!hosts.empty()) endpoint.host = hosts[0];
  endpoint.address = sampleAddress(inventory.findHost(endpoint.host));
  endpoint.ports = samplePorts(manifest, inventory.ports);
  endpoint.version = sampleVersion(manifest);
  return endpoint;
}

// The instances are dealt over the hosts in turn. Without hosts there is still one to check.
std::vector<PeerInstance> samplePeers(const Inventory& inventory, const Manifest& manifest) {
  const std::vector<HostName> hosts = eligibleHosts(inventory, manifest);
  if (hosts.empty()) return {{0, HostName(), sampleAddress(nullptr)}};
  std::vector<PeerInstance> peers;
  for (int index = 0, count = instanceCount(inventory, manifest); index < count; ++index) {
    const HostName& host = hosts[static_cast<size_t>(index) % hosts.size()];
    peers.push_back({index, host, sampleAddress(inventory.findHost(host))});
  }
  return peers;
}

}  // namespace

RenderInput sampleInput(const Inventory& inventory, const Manifest& manifest, int index) {
  RenderInput input;
  input.inventory = &inventory;
  input.manifest = &manifest;
  const auto hosts = eligibleHosts(inventory, manifest);
  if (!hosts.empty()) input.host = hosts[0];
  input.index = index;
  if (index > 0)
    for (const Placed& one : examplePlacement(inventory, manifest))
      if (one.instance.index == index) input.host = one.host;
  input.host_address = sampleAddress(inventory.findHost(input.host));
  input.root = inventory.root[0] == '~' ? "/home/user" + inventory.root.substr(1) : inventory.root;
  input.version = sampleVersion(manifest);
  input.secrets = placeholderSecrets(definedSecrets(inventory, manifest));
  input.deploy_hooks = DeployHooks::kInclude;
  if (usesPeers(manifest, inventory.templates)) input.peers = samplePeers(inventory, manifest);
  for (const ServiceName& name : membersUsedBy(manifest, inventory.templates))
    if (const Manifest* other = inventory.findService(name))
      input.members[name] = {samplePeers(inventory, *other), fixedPortsOf(*other)};
    else if (inventory.teamOf(name) != nullptr)
      input.members[name] = {};
  input.ports = samplePorts(manifest, inventory.ports);
  for (const ServiceLink& link : manifest.links) {
    const size_t offset = input.link_ports.size() % inventory.ports.size();
    input.link_ports[link.name] = static_cast<uint16_t>(inventory.ports.last - offset);
  }
  for (const ServiceName& name : manifest.depends_on)
    if (const Manifest* other = inventory.findService(name))
      input.endpoints[name] = {sampleEndpoint(inventory, *other)};
  return input;
}

}  // namespace cctl
