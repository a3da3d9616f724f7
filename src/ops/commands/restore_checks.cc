#include "ops/commands/restore_checks.h"

#include "model/config/dependency_graph.h"
#include "ops/plan/remedies.h"
#include "ops/queries/data_copies.h"
#include "ops/state/history.h"

namespace cctl::ops {
namespace {

struct LaterDeploys {
  std::string before{};  // the version that ran until the first; may be empty
  std::set<std::string> versions{};
};

// Nullopt if the history cannot tell.
std::optional<LaterDeploys> deploysSince(Operation& operation, const ServiceName& service,
                                         WallTime time) {
  constexpr uint64_t kEntriesToSearch = 20;
  const Result<History> history = readHistory(operation.registers, service, kEntriesToSearch);
  if (!history ||
      (history->entries.size() == kEntriesToSearch && history->entries.front().ended > time))
    return std::nullopt;
  LaterDeploys later;
  for (const HistoryEntry& one : history->entries) {
    if (one.ended <= time || !one.change.isDeploy()) continue;
    if (later.versions.empty()) later.before = one.change.from;
    later.versions.insert(one.change.to);
  }
  return later;
}

// Whoever picks a snapshot from before a deploy wants to get away from that deploy's migration.
std::string adviceOnMigrations(const ServiceFacts& facts, LaterDeploys later,
                               const RestoreDataRequest& request) {
  const NextStep repeat = forDueHooks(facts).front();
  const std::string& running = repeat.parameters.at("version");
  const char* option = request.skip_unreachable ? " --skip-unreachable" : "";
  const bool can_return = !later.before.empty() && later.before != running;
  std::string text = "was deployed after the snapshot, which may lack its migrations";
  if (can_return)
    text += fmt::format("; if one has damaged the data, run 'clusterctl rollback {} {}{}'",
                        facts.application(), later.before, option);
  if (!can_return || request.snapshot.empty()) {
    later.versions.erase(running);
    if (later.before != running || later.versions.empty())
      text += fmt::format("; if they are sound, '{}' runs them again", repeat.command);
  }
  if (!later.versions.empty())
    text += fmt::format("; a later deploy of {} skips them unless it has --run-hooks",
                        fmt::join(later.versions, " or "));
  return text;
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

void warnOfUndoneMigrations(Operation& operation, const RestoreDataRequest& request,
                            WallTime saved_at) {
  const ServiceName& restored = request.id.service;
  const Inventory& inventory = operation.inventory();
  for (const ServiceName& client : startOrder(inventory.services)) {
    const Manifest& manifest = inventory.services.at(client);
    const bool uses_it =
        std::ranges::count(allDependencies(inventory.services, client), restored) > 0 ||
        std::ranges::count(manifest.links, restored, &ServiceLink::target) > 0;
    if (!uses_it || !manifest.hooks.pre_deploy) continue;
    const auto later = deploysSince(operation, client, saved_at);
    const Result<Desired> desired = readDesired(operation.registers, client);
    if ((later && later->versions.empty()) || !desired || desired->version.empty()) continue;
    operation.events.warning(client.str(),
                             adviceOnMigrations({.service = client,
                                                 .desired = *desired,
                                                 .inventory = &inventory,
                                                 .lacks_host = request.skip_unreachable},
                                                later.value_or(LaterDeploys()), request));
  }
}

}  // namespace cctl::ops
