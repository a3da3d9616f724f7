#include "ops/commands/restore_checks.h"

#include "model/config/dependency_graph.h"
#include "ops/advice/remedies.h"
#include "ops/data/data_copies.h"
#include "ops/state/history.h"
#include "ops/state/hook_record.h"
#include "ops/state/supervision.h"

namespace cctl::ops {
namespace {

struct LaterDeploys {
  std::string before{};  // the version that ran until the first; may be empty
  std::set<std::string> versions{};
  std::set<std::string> upgrades{};  // those of them that replaced another version
  bool is_whole = false;             // otherwise only the latest `upgrades` are known
};

LaterDeploys deploysSince(Operation& operation, const ServiceName& service, WallTime time) {
  constexpr uint64_t kEntriesToSearch = 20;
  const Result<History> history = readHistory(operation.registers, service, kEntriesToSearch);
  if (!history) return {};
  LaterDeploys later{.is_whole = history->entries.size() < kEntriesToSearch ||
                                 history->entries.front().ended <= time};
  for (const HistoryEntry& one : history->entries) {
    if (one.ended <= time || !one.change.isDeploy()) continue;
    if (later.is_whole) {
      if (later.versions.empty()) later.before = one.change.from;
      later.versions.insert(one.change.to);
    }
    if (!one.change.from.empty() && one.change.to != one.change.from &&
        one.change.to != later.before)
      later.upgrades.insert(one.change.to);
  }
  return later;
}

// The time of another service's snapshot says nothing about its schema.
bool isFromElsewhere(const Inventory& inventory, const RestoreDataRequest& request) {
  return request.from && (request.from->cluster != inventory.cluster ||
                          request.from->instance.service != request.id.service);
}

// Whoever picks a snapshot from before a deploy wants to get away from that deploy's migration.
std::string adviceOnMigrations(const ServiceFacts& facts, LaterDeploys later,
                               const RestoreDataRequest& request) {
  const NextStep repeat = forDueHooks(facts).front();
  const std::string& running = repeat.parameters.at("version");
  const char* option = request.skip_unreachable ? " --skip-unreachable" : "";
  const bool can_return = !later.before.empty() && later.before != running;
  std::string text = isFromElsewhere(*facts.inventory, request)
                         ? "gets the data of another service, which may lack its migrations"
                         : "was deployed after the snapshot, which may lack its migrations";
  if (can_return)
    text += fmt::format("; if one has damaged the data, run 'clusterctl rollback {} {}{}'",
                        facts.application(), later.before, option);
  later.versions.erase(running);
  if ((!can_return || request.snapshot.empty()) &&
      (later.before != running || later.versions.empty()))
    text += fmt::format("; if they are sound, '{}' runs them again", repeat.command);
  return text;
}

}  // namespace

Result<void> checkLeaderAgrees(Operation& operation, const Placed& lost) {
  CCTL_TRY(const Supervision supervision, readSupervision(operation.registers));
  if (!supervision.has_leader || supervision.down.contains(lost.host)) return {};
  return fail(Code::kRefused,
              "{0} was not restored: {1} does not answer this machine, but the master has not "
              "found it to be down, so it may still serve. Check your connection, and try again; "
              "if {1} is lost for good, leave --if-lost out",
              lost.instance, lost.host);
}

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

void noteUndoneMigrations(Operation& operation, const RestoreDataRequest& request,
                          WallTime saved_at) {
  const ServiceName& restored = request.id.service;
  const Inventory& inventory = operation.inventory();
  for (const ServiceName& client : startOrder(inventory.services)) {
    const Manifest& manifest = inventory.services.at(client);
    const bool uses_it =
        client == restored ||
        std::ranges::count(allDependencies(inventory.services, client), restored) > 0 ||
        std::ranges::count(manifest.links, restored, &ServiceLink::target) > 0;
    if (!uses_it || !manifest.hooks.pre_deploy) continue;
    auto later = deploysSince(operation, client, saved_at);
    const Result<Desired> desired = readDesired(operation.registers, client);
    if (desired && isFromElsewhere(inventory, request))
      later = LaterDeploys{"", {desired->version}, {desired->version}};
    if ((later.is_whole && later.versions.empty()) || !desired || desired->version.empty())
      continue;
    if (client != restored)
      operation.events.warning(client.str(),
                               adviceOnMigrations({.service = client,
                                                   .desired = *desired,
                                                   .inventory = &inventory,
                                                   .lacks_host = request.skip_unreachable},
                                                  later, request));
    if (later.upgrades.empty() || request.dry_run) continue;
    const auto recorded = updateHookRecord(operation.registers, client, [&](HookRecord& record) {
      record.undone.insert(later.upgrades.begin(), later.upgrades.end());
    });
    if (!recorded)
      operation.events.warning(
          client.str(),
          "a later deploy of such a version needs --run-hooks: " + recorded.error().message);
  }
}

}  // namespace cctl::ops
