#include "ops/change/first_deploy.h"

#include <algorithm>

#include "model/config/dependency_graph.h"
#include "ops/change/observe_intent.h"
#include "ops/core/probe.h"
#include "ops/effects/effects.h"
#include "ops/plan/desired_edits.h"
#include "ops/ports/dead_address.h"
#include "ops/ports/exposure.h"
#include "ops/ports/outside_check.h"
#include "ops/ports/reachability.h"
#include "release/release_store.h"

namespace cctl::ops {
namespace {

// Without a version it takes the newest of the local store.
std::string setOption(const Inventory& inventory, const ServiceName& application,
                      Version version = {}) {
  if (inventory.isConsulAgent(application)) return "";  // `apply` starts it unasked
  if (!inventory.services.at(inventory.processesOf(application).front()).has_release)
    return " --set " + application.str();
  if (const auto stored = release::ReleaseStore(inventory.releases).list(application);
      version.empty() && stored && !stored->releases.empty())
    version =
        std::ranges::max_element(stored->releases, {}, &release::ReleaseSummary::added)->version;
  return fmt::format(" --set {}={}", application, version.empty() ? "VERSION" : version.str());
}

bool hasPublicAddress(const HostConnection* host) {
  return std::ranges::any_of(host->hello.addresses, isPublicAddress);
}

// One instance stands for all, and `doctor` lists the others.
Result<void> warnIfExposed(Operation& operation, const Manifest& manifest) {
  CCTL_TRY(const ServiceEndpoints published, readEndpoints(operation.registers, manifest.service));
  for (const Endpoint& endpoint : published.endpoints) {
    const Result<HostConnection*> host = operation.fleet.await(endpoint.host);
    if (!host || !hasPublicAddress(*host)) continue;
    CCTL_TRY(const auto reply,
             askHost<protocol::DoctorReply>(operation.fleet, endpoint.host,
                                            protocol::DoctorRequest{}, operation.cancel));
    for (const auto& [name, port] : endpoint.ports)
      for (const std::string& text :
           describeExposedPorts(manifest, {{name, port}},
                                {(*host)->hello.addresses, reply.listeners, reply.guarded_ports}))
        if (!isBehindFirewall(operation.inventory(), **host, port, operation.cancel))
          operation.warnOnce(endpoint.host.str(), text);
    break;
  }
  return {};
}

}  // namespace

Result<std::string> adviseOnDependencies(Operation& operation, const WantedService& wanted,
                                         const std::set<ServiceName>& scope) {
  const Inventory& inventory = operation.inventory();
  const ServiceName own = inventory.applicationOf(wanted.service);
  std::set<ServiceName> lacking;
  if (!wanted.names_version) return "";
  for (const ServiceName& process : inventory.processesOf(own))
    for (const ServiceName& needed : allDependencies(inventory.services, process)) {
      CCTL_TRY(const Desired desired, readDesired(operation.registers, needed));
      if (desired.spec_digest.empty() && !scope.contains(needed))
        lacking.insert(inventory.applicationOf(needed));
    }
  lacking.erase(own);
  if (lacking.empty()) return "";
  std::string options;
  for (const ServiceName& one : lacking) options += setOption(inventory, one);
  return fmt::format("{} depends on {}, which {} not deployed; 'clusterctl apply{}{}' brings up {}",
                     own, fmt::join(lacking, ", "), lacking.size() == 1 ? "is" : "are", options,
                     setOption(inventory, own, wanted.version),
                     lacking.size() == 1 ? "both" : "all of them");
}

void warnOfExposedPorts(Operation& operation, const WantedService& wanted, const Intent& intent) {
  const Inventory& inventory = operation.inventory();
  std::set<const Manifest*> internal;
  if (isInternal(inventory, wanted.manifest()) &&
      std::ranges::any_of(targetHosts(operation, intent), hasPublicAddress))
    internal.insert(&wanted.manifest());
  for (const ServiceLink& link : wanted.manifest().links)
    if (const Manifest* target = inventory.findService(link.target);
        target != nullptr && isInternal(inventory, *target))
      internal.insert(target);
  for (const Manifest* manifest : internal)
    std::ignore = warnIfExposed(operation, *manifest);  // the deploy itself has succeeded
}

std::optional<InstanceFailure> checkFirstAddress(Operation& operation, const Planned& planned) {
  const Manifest& manifest = planned.intent.manifest();
  const Desired& before = planned.snapshot.desired;
  const bool was_dead = before.has_dead_address;
  if (was_dead ? planned.intent.action != Action::kDeploy
               : !before.version.empty() || !wereAllPortsSilent(operation, manifest))
    return std::nullopt;
  const auto published = readEndpoints(operation.registers, manifest.service);
  if (!published || published->endpoints.empty()) return std::nullopt;
  const Endpoint& first = published->endpoints.front();
  const bool is_exempt = std::ranges::any_of(
      manifest.ports, [](const Port& port) { return port.local || port.socket || port.udp; });
  std::string why = is_exempt ? "" : whyAddressIsDead(operation, manifest, first);
  if (why.empty() == was_dead)
    if (const auto recorded = recordEdit(operation, manifest.service, recordDeadAddress(!was_dead));
        !recorded)
      operation.events.warning(
          manifest.service.str(),
          "the state of its address was not recorded: " + recorded.error().message);
  if (why.empty()) return std::nullopt;
  return InstanceFailure{first.instance, first.host, std::move(why)};
}

void warnOfClosedPorts(Operation& operation, const WantedService& wanted, const Intent& intent) {
  if (!hasVisitorPorts(operation.inventory(), wanted.manifest())) return;
  std::vector<HostConnection*> hosts = targetHosts(operation, intent);
  std::erase_if(hosts, [](const HostConnection* host) { return !host->link; });
  if (hosts.empty()) return;
  using Texts = std::vector<std::string>;
  const auto found =
      forEachOf<Texts>(operation.fleet, hosts, [&](HostConnection* host) -> Result<Texts> {
        CCTL_TRY(const auto report, probeHostStatus(*host, wanted.service.str(), operation.cancel));
        return checkFromOutside(operation.fleet, *host, report.instances, operation.cancel);
      });
  for (size_t i = 0; i < hosts.size(); ++i)
    for (const std::string& text : found[i].value_or(Texts()))
      operation.warnOnce(hosts[i]->name.str(), text);
}

}  // namespace cctl::ops
