#include "cli/repository/build_preflight.h"

#include <algorithm>

#include "model/core/host_paths.h"
#include "model/core/image_layout.h"
#include "model/place/placement.h"
#include "ops/fleet/other_cluster.h"
#include "ops/fleet/shim_user.h"
#include "ops/ingress/ingress_record.h"
#include "ops/state/records.h"
#include "protocol/staging.h"

namespace cctl::cli {
namespace {

Result<void> checkPortsOfNewIngress(ops::HostPool& pool, ops::HostConnection& host,
                                    const std::string& root, const Manifest& ingress) {
  const auto is_installed = [&] {
    return ops::inspectHost(pool, host, R"([ -d "$1" ])",
                            {paths::instancesDir(root, kIngressService)})
        .has_value();
  };
  if (is_installed()) return {};
  for (const Port& port : ingress.ports) {
    const auto listener = port.fixed ? ops::findListener(pool, host, *port.fixed) : std::nullopt;
    // Another command may have installed the ingress meanwhile.
    if (listener && listener->root != root && !is_installed())
      return fail(Code::kBadInput, "{}: the ingress needs port {}, and {}", host.name, *port.fixed,
                  ops::describeListener(pool.inventory(), *listener, *port.fixed, false));
  }
  return {};
}

Result<void> checkArchitectureOfBuild(const HostName& host, const std::string& machine,
                                      const Manifest& manifest) {
  if (!manifest.container || !manifest.build) return {};
  for (const ImageArchitecture& one : kImageArchitectures)
    if (one.machine == machine && one.name != manifest.build->arch)
      return fail(Code::kBadInput, "{}: it cannot run an image for {}; set `build.arch` to {}",
                  host, manifest.build->arch, one.name);
  return {};
}

// The greeting of a shim has shown that the login works, and that the root is this cluster's.
Result<void> checkHostWithShim(ops::HostPool& pool, ops::HostConnection& host,
                               const Manifest& manifest) {
  const bool is_ingress = pool.inventory().isIngress(manifest.service);
  if (!is_ingress && !manifest.container) return {};
  const protocol::HostFactsRequest request{
      {"path:" + paths::instancesDir(host.root, kIngressService)}};
  const auto facts = host.shim->call<protocol::HostFactsReply>(
      request, Deadline::in(ops::kRequestTimeout), pool.cancel());
  if (!facts) return {};  // the deploy upgrades the shim, and checks the host again
  if (!is_ingress) return checkArchitectureOfBuild(host.name, facts->machine, manifest);
  return facts->found.empty() ? checkPortsOfNewIngress(pool, host, host.root, manifest)
                              : Result<void>();
}

Result<void> checkHostAccepts(ops::HostPool& pool, const HostName& name, const Manifest& manifest) {
  const Inventory& inventory = pool.inventory();
  CCTL_TRY(ops::HostConnection * host, pool.awaitSession(name));
  if (!host->link) return {};
  if (host->shim && !host->bare) return checkHostWithShim(pool, *host, manifest);
  CCTL_TRY(const ssh::HostProbe probe,
           ssh::probeHost(*host->link, inventory.root,
                          host->linkInfo().sessionDeadline(ops::kRequestTimeout), pool.cancel()));
  CCTL_CHECK(ops::checkRootOwner(inventory, name, probe.root, ops::ownerOfRoot(probe)));
  if (inventory.isIngress(manifest.service))
    return checkPortsOfNewIngress(pool, *host, probe.root, manifest);
  CCTL_CHECK(checkArchitectureOfBuild(name, probe.machine, manifest));
  if (probe.shim_info) return {};
  if (probe.uid != 0 && !ops::usesSudo(inventory.hosts.at(name), probe.needs_root) &&
      manifest.needsRootShim())
    return fail(Code::kBadInput, "{}: {} needs root; set `ssh: {{become: sudo}}` in cluster.yaml",
                name, manifest.container ? "an image" : "`user: auto`");
  // If sudo refuses, the installer fails too, and its error has the cure.
  if (!ops::inspectHost(pool, *host, "true", {}))
    CCTL_CHECK(pool.connectAgain(name, pool.cancel(), ops::Need::kPlaced));
  return {};
}

// Where the rollout may be able to do without a host, the decision is left to it.
Result<void> checkHostsOfService(ops::HostPool& pool, const Manifest& manifest, bool may_skip) {
  const std::vector<HostName> hosts = eligibleHosts(pool.inventory(), manifest);
  const auto results = ops::doForEach(
      pool, hosts, [&](const HostName& host) { return checkHostAccepts(pool, host, manifest); });
  const bool needs_all = !manifest.place.count && !may_skip;
  const bool has_none = !pool.inventory().isIngress(manifest.service) &&
                        std::ranges::none_of(results, [](const auto& one) { return !!one; });
  for (const Result<void>& one : results)
    if (!one && (has_none || (needs_all && one.error().code != Code::kUnreachable)))
      return fail(one.error().context("nothing was built"));
  return {};
}

// If the unreachable hosts have the registry, every command reports that, with its own exit code.
Error preferLostQuorum(Context& context, const ServiceName& service, const Error& error) {
  if (error.code != Code::kUnreachable) return error;
  const auto desired = context.operation().and_then([&](ops::Operation* operation) {
    operation->fleet.begin(operation->inventory().registry_hosts, ops::Need::kShim);
    return ops::readDesired(operation->registers, service);
  });
  return !desired && desired.error().code == Code::kNoQuorum ? desired.error() : error;
}

}  // namespace

Result<void> checkHostsBeforeBuild(Context& context, const CommitBuild& build,
                                   const ops::DeployRequest& request) {
  CCTL_TRY(ops::HostPool * pool, context.hosts());
  const Inventory& inventory = pool->inventory();
  pool->begin(inventory.registry_hosts, ops::Need::kShim);
  if (build.isStored()) return {};
  std::set<std::vector<HostName>> checked;
  std::vector<ServiceName> services;
  bool has_route = false;
  for (const ServiceName& process : inventory.processesOf(request.service)) {
    const Manifest& manifest = inventory.services.at(process);
    has_route |= !manifest.routes.empty();
    if (checked.insert(eligibleHosts(inventory, manifest)).second) services.push_back(process);
  }
  if (has_route && inventory.ingress) services.emplace_back(kIngressService);
  for (const ServiceName& service : services)
    pool->begin(eligibleHosts(inventory, inventory.services.at(service)), ops::Need::kShim);
  const auto results = ops::doForEach(*pool, services, [&](const ServiceName& service) {
    return checkHostsOfService(*pool, inventory.services.at(service), request.skip_unreachable);
  });
  for (size_t i = 0; i < services.size(); ++i)
    if (!results[i]) return fail(preferLostQuorum(context, services[i], results[i].error()));
  return {};
}

Result<void> checkSameApplication(ops::Operation& operation, const CommitBuild& build) {
  const Inventory& inventory = operation.inventory();
  std::set<std::string> domains;
  for (const auto& [name, manifest] : inventory.services)
    for (const HttpRoute& route : manifest.routes) domains.insert(route.host);
  const auto ingress = ops::readIngressRecord(operation.registers);  // a new cluster has none
  const auto is_known = [&](const HttpRoute& one) { return domains.contains(one.host); };
  if (!ingress || std::ranges::any_of(ingress->routes, is_known)) return {};
  const std::string& application = build.application.str();
  for (const HttpRoute& route : ingress->routes) {
    const auto desired = ops::readDesired(operation.registers, ServiceName(route.service));
    if (!desired || (route.service != application && desired->application != application) ||
        !isVersionOfCommit(Version(desired->version)))
      continue;
    const std::string commit = desired->version.substr(1, desired->version.find('-') - 1);
    if (lacksCommit(build.tree, commit, *operation.cancel))
      return fail(
          Code::kRefused,
          "this deploy would replace another application called {0}: it serves {1} from commit "
          "{2}, and this repository has neither. If it is the same one, fetch that commit, or keep "
          "{1} in `route` for this deploy. To share the host, pass that application's inventory "
          "and a new name:\n  clusterctl -i INVENTORY init --app {0}-2{3}",
          application, route.host, commit, domains.empty() ? "" : " --domain " + *domains.begin());
  }
  return {};
}

}  // namespace cctl::cli
