#include "cli/commands/cluster_releases.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>
#include <tuple>

#include "base/file.h"
#include "cli/format/report.h"
#include "cli/remote/token_session.h"
#include "model/config/master_service.h"
#include "model/core/node_set.h"
#include "ops/artifacts/host_releases.h"
#include "ops/artifacts/release_source.h"
#include "ops/change/resolve_release.h"
#include "registry/register_snapshot.h"
#include "release/release_store.h"

namespace cctl::cli {
namespace {

// The list is of use without a quorum too, so a log that cannot be read stays empty.
std::map<ServiceName, ops::CommitLog> commitsOfReleases(
    ops::Operation& operation, const std::vector<ops::HostedRelease>& releases) {
  std::map<ServiceName, ops::CommitLog> logs;
  for (const ops::HostedRelease& one : releases) logs.try_emplace(one.service);
  operation.fleet.begin(operation.inventory().registry_hosts, ops::Need::kShim);
  registry::ReadSet wanted;
  for (const auto& [service, log] : logs) wanted.keys.insert(ops::commitsKey(service));
  if (auto batch = registry::RegisterSnapshot::take(operation.registers, wanted))
    for (auto& [service, log] : logs)
      log = ops::readCommits(*batch, service).value_or(ops::CommitLog());
  return logs;
}

Result<ops::ReleaseSource> fetchFromCluster(Context& context, const ServiceName& name,
                                            const Version& version, Error local) {
  if (context.lacksInventory() || isServerSet()) return fail(std::move(local));
  CCTL_TRY(ops::Operation * operation, context.operation());
  return ops::resolveRelease(*operation, name, version, {}, context.globals().dry_run);
}

}  // namespace

Result<ops::ReleaseSource> obtainRelease(Context& context, const ServiceName& name,
                                         const Version& version) {
  CCTL_TRY(const Inventory* inventory, context.inventory());
  Result<ops::ReleaseSource> local =
      ops::loadRelease(*inventory, name, version, SystemClock().wall());
  if (local || local.error().code != Code::kNotFound) return local;
  return fetchFromCluster(context, name, version, local.error());
}

Result<ReleaseInfo> obtainStored(Context& context, const ServiceName& name,
                                 const Version& version) {
  CCTL_TRY(const Inventory* inventory, context.inventory());
  const release::ReleaseStore store(inventory->releases);
  Result<ReleaseInfo> local = store.load(name, version);
  if (local || local.error().code != Code::kNotFound || context.globals().dry_run) return local;
  const auto fetched = fetchFromCluster(context, name, version, local.error());
  if (!fetched && !exists(store.filesDirectory(name, version))) return fail(fetched.error());
  return store.load(name, version);
}

Result<int> listClusterReleases(Context& context, const std::optional<ServiceName>& application) {
  if (isServerSet())
    return fail(Code::kUsage, "--cluster needs SSH and an inventory; unset CLUSTERCTL_SERVER");
  CCTL_TRY(const std::vector<HostName> hosts, context.limitedHosts());
  if (application) CCTL_CHECK(context.checkKnown(*application));
  CCTL_TRY(ops::Operation * operation, context.operation());
  const Inventory& inventory = operation->inventory();
  ops::HostErrors missed;
  std::vector<ops::HostedRelease> releases = ops::surveyReleases(*operation, {}, hosts, missed);
  std::erase_if(missed, [](const auto& one) { return ops::hasNoShim(one.second); });
  std::erase_if(releases, [&](const ops::HostedRelease& one) {
    return application ? inventory.applicationOf(one.service) != *application
                       : one.service.str() == kMasterService;
  });
  std::ranges::stable_sort(releases, {}, &ops::HostedRelease::service);
  std::set<std::tuple<ServiceName, Version, std::string>> stored;
  if (const auto local = release::ReleaseStore(inventory.releases).list())
    for (const release::ReleaseSummary& one : local->releases)
      stored.emplace(one.service, one.version, one.digest);
  Json list = Json::array();
  Table table({"SERVICE", "VERSION", "DIGEST", "ARRIVED", "LOCAL", "HOSTS", "COMMIT"});
  const std::map<ServiceName, ops::CommitLog> commits = commitsOfReleases(*operation, releases);
  for (const ops::HostedRelease& one : releases) {
    const auto commit = commits.at(one.service).sourceOf(one.version);
    const Version version(one.version);
    const bool in_store =
        stored.contains({ops::storedName(inventory, one.service, version), version, one.digest});
    table.add({one.service.str(), one.version, one.digest.substr(0, 16),
               one.arrived ? formatTime(*one.arrived) : "-", in_store ? "yes" : "no",
               foldNames(one.hosts), commit ? commit->subject : ""});
    Json& entry =
        list.emplace_back(Json{{"service", one.service.str()},
                               {"version", one.version},
                               {"digest", one.digest},
                               {"arrived", one.arrived ? Json(formatTime(*one.arrived)) : Json()},
                               {"in_store", in_store},
                               {"commit", ops::commitJson(commit)}});
    for (const HostName& host : one.hosts) entry["hosts"].push_back(host.str());
  }
  for (const auto& [host, error] : missed) context.progress().warning("", error.message);
  context.printEither(
      {{"format", 1}, {"releases", list}},
      table.empty() ? "no host that answers has a release\n" : table.text(context.painter()));
  return errorsExitCode(missed);
}

}  // namespace cctl::cli
