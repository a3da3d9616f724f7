#include "cli/commands/host_packages.h"

#include <algorithm>

#include "cli/format/report.h"
#include "model/place/placement.h"
#include "ops/commands/packages.h"

namespace cctl::cli {
namespace {

using PackagesByHost = std::map<HostName, ops::MissingPackages>;

std::string packageLines(const PackagesByHost& missing) {
  std::map<std::string, std::vector<HostName>> by_line;
  for (const auto& [host, one] : missing)
    by_line[one.manager.empty()
                ? fmt::format("(neither apt-get nor dnf) {}", fmt::join(one.names, " "))
                : one.installCommand() + one.sourceAdvice()]
        .push_back(host);
  std::string text;
  for (const auto& [line, hosts] : by_line)
    text += fmt::format("\n  {}: {}", foldHosts(hosts), line);
  return text;
}

Result<void> installOnEach(ops::HostPool& pool, const PackagesByHost& missing) {
  const std::vector<PackagesByHost::value_type> all(missing.begin(), missing.end());
  const auto results = ops::doForEach(pool, all, [&](const auto& one) {
    return ops::installPackages(pool, one.first, one.second);
  });
  ops::HostErrors errors;
  for (size_t i = 0; i < all.size(); ++i)
    if (!results[i] &&
        all[i].second.names == std::set<std::string>{"sqlite3"})  // no deploy needs it
      pool.events().warning("", results[i].error().message);
    else if (!results[i])
      errors.emplace(all[i].first, results[i].error());
  if (errors.empty()) return {};
  return fail(ops::describeHostErrors(errors));
}

}  // namespace

Result<void> providePackages(Context& context, const std::vector<HostName>& hosts,
                             const std::set<ServiceName>& services, bool install) {
  CCTL_TRY(ops::HostPool * pool, context.hosts());
  const auto found = ops::forEachOf<ops::MissingPackages>(*pool, hosts, [&](const HostName& host) {
    return ops::findMissingPackages(
        *pool, host, install ? ops::PackageWish::kAlsoUseful : ops::PackageWish::kOnlyNeeded);
  });
  PackagesByHost missing;
  bool is_needed = false;
  for (size_t i = 0; i < hosts.size(); ++i) {
    if (!found[i] && install)
      context.progress().warning(hosts[i].str(),
                                 "its packages were not checked: " + found[i].error().message);
    if (!found[i] || found[i]->names.empty()) continue;
    missing[hosts[i]] = *found[i];
    is_needed |= std::ranges::find_first_of(services, found[i]->needed_by) != services.end();
  }
  if (missing.empty()) return {};
  if (install && !context.globals().dry_run) return installOnEach(*pool, missing);
  const std::string text =
      (install ? "would install packages:"
               : "packages are missing; pass --install-packages, or run this as root:") +
      packageLines(missing);
  if (is_needed && !install) return fail(Code::kBadInput, "nothing was changed: {}", text);
  context.progress().warning("", text);
  return {};
}

Result<void> providePackagesFor(Context& context, const ServiceName& name, bool install) {
  CCTL_TRY(const Inventory* inventory, context.inventory());
  std::set<ServiceName> services;
  for (const ServiceName& process : inventory->processesOf(name)) {
    services.insert(process);
    if (inventory->ingress && !inventory->services.at(process).routes.empty())
      services.emplace(kIngressService);
  }
  std::set<HostName> hosts;
  for (const ServiceName& service : services)
    for (const HostName& host : eligibleHosts(*inventory, inventory->services.at(service)))
      hosts.insert(host);
  return providePackages(context, {hosts.begin(), hosts.end()}, services, install);
}

}  // namespace cctl::cli
