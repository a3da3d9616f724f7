#include "ops/commands/restore_checks.h"

#include "model/config/dependency_graph.h"
#include "ops/plan/restore_advice.h"
#include "ops/queries/data_copies.h"
#include "ops/state/history.h"

namespace cctl::ops {
namespace {

// Nullopt if the history cannot tell.
std::optional<std::set<std::string>> versionsDeployedSince(Operation& operation,
                                                           const ServiceName& service,
                                                           WallTime time) {
  constexpr uint64_t kEntriesToSearch = 20;
  const Result<History> history = readHistory(operation.registers, service, kEntriesToSearch);
  if (!history ||
      (history->entries.size() == kEntriesToSearch && history->entries.front().ended > time))
    return std::nullopt;
  std::set<std::string> versions;
  for (const HistoryEntry& one : history->entries)
    if (one.ended > time && one.change.isDeploy()) versions.insert(one.change.to);
  return versions;
}

}  // namespace

Result<void> checkNoNewerCopy(Operation& operation, const InstanceId& id,
                              const BackupSnapshot& snapshot) {
  CCTL_TRY(DataListing listing, listData(operation, id.service.str()));
  std::ranges::sort(listing.copies, std::greater(),
                    [](const DataCopy& one) { return one.info.written_at; });
  for (const DataCopy& copy : listing.copies)
    if (copy.where.instance == id &&
        copy.path.find(protocol::kMovedCopyTag, copy.path.rfind('/')) != std::string::npos &&
        copy.info.written_at > snapshot.time)
      return fail(Code::kRefused,
                  "{0} was not restored, because {1} has a copy of {2}, which is newer than the "
                  "snapshot: {3}\n"
                  "to start it with that copy, run 'clusterctl migrate {0} --to {1} --without-data "
                  "--skip-unreachable'; "
                  "to take the snapshot anyway, add --snapshot {4}",
                  id, copy.where.host, formatTime(*copy.info.written_at), copy.path,
                  snapshot.shortId());
  return {};
}

void warnOfUndoneMigrations(Operation& operation, const ServiceName& restored, WallTime saved_at,
                            bool skip_unreachable) {
  const Inventory& inventory = operation.inventory();
  for (const ServiceName& client : startOrder(inventory.services)) {
    const Manifest& manifest = inventory.services.at(client);
    const bool uses_it =
        std::ranges::count(allDependencies(inventory.services, client), restored) > 0 ||
        std::ranges::count(manifest.links, restored, &ServiceLink::target) > 0;
    if (!uses_it || !manifest.hooks.pre_deploy) continue;
    const auto versions = versionsDeployedSince(operation, client, saved_at);
    const Result<Desired> desired = readDesired(operation.registers, client);
    if ((versions && versions->empty()) || !desired || desired->version.empty()) continue;
    std::string text = fmt::format(
        "was deployed after the snapshot, which may lack its migrations; 'clusterctl {}{}' runs "
        "them again",
        repeatHooksCommand(inventory.applicationOf(client), *desired),
        skip_unreachable ? " --skip-unreachable" : "");
    std::set<std::string> others = versions.value_or(std::set<std::string>());
    others.erase(desired->waitsAfterCanary() ? desired->rolling_to : desired->version);
    if (!others.empty())
      text +=
          fmt::format("; a later deploy of {} also needs --run-hooks", fmt::join(others, " or "));
    operation.events.warning(client.str(), text);
  }
}

}  // namespace cctl::ops
