#include "ops/engine/data_presence.h"

#include <algorithm>

#include "ops/core/probe.h"
#include "ops/engine/data_copy.h"
#include "ops/plan/ownership.h"

namespace cctl::ops {
namespace {

// Where the plan starts a process or a hook, or reads data for a copy.
std::set<Placed> directoriesUsedBy(const Planned& planned) {
  const auto& [intent, snapshot, plan] = planned;
  Placement used = itemsOf<StartStep>(plan);
  if (intent.action == Action::kStart || intent.action == Action::kRestart ||
      (intent.action == Action::kDeploy && intent.manifest().hooks.pre_deploy &&
       intent.setting.version.str() != snapshot.desired.version))
    used = intent.reachable();
  for (const Move& move : itemsOf<CopyDataStep>(plan)) used.push_back({move.id, move.from});
  return {used.begin(), used.end()};
}

Error dataIsAbsent(const Planned& planned, const Placed& where, const std::string& why) {
  const InstanceId& id = where.instance;
  const Desired& desired = planned.snapshot.desired;
  const bool can_start =
      planned.intent.action != Action::kDeploy ||
      (isPlacedOn(desired, id.index, where.host) && !desired.spec_digest.empty());
  return {Code::kRefused,
          fmt::format(
              "{0} was not changed, because its data on {1} is absent: {2}\nbring the data back, "
              "or restore a backup with 'clusterctl data import {0}'; 'clusterctl {3} "
              "--without-data' starts it with the directory as it is",
              id, where.host, why,
              can_start ? "start " + id.text()
                        : fmt::format("deploy {} {}", id.service, planned.intent.setting.version))};
}

}  // namespace

Result<Placement> checkDataPresent(Operation& operation, const Planned& planned) {
  const Intent& intent = planned.intent;
  Placement accepted;
  const std::set<Placed> used = directoriesUsedBy(planned);
  if (used.empty() || !(intent.stateful || intent.manifest().stateful)) return accepted;
  CCTL_TRY(const DataOwners owners, readDataOwners(operation.registers, intent.service()));
  for (const Placed& where : used) {
    CCTL_TRY(const HostConnection* host, operation.fleet.await(where.host));
    if (host->asleep) continue;  // only in a dry run
    CCTL_TRY(const auto found, inspectData(operation, where.host, {operation.ref(where.instance)}));
    const std::string why = whyDataIsAbsent(planned.snapshot, owners, where, found);
    if (why.empty()) continue;
    const auto handover = intent.handovers.find(where.instance);
    const bool is_source =
        handover != intent.handovers.end() && handover->second.from == where.host;
    // What the target of a move had before does not count.
    if (is_source || handover == intent.handovers.end()) {
      if (!intent.without_data) return fail(dataIsAbsent(planned, where, why));
      operation.warnOnce(
          where.instance.text(),
          fmt::format("goes on without the data that it had on {}: {}", where.host, why));
    }
    if (!is_source && !found.absent.empty()) accepted.push_back(where);
  }
  return accepted;
}

Result<void> requireData(const Effects& effects, const Planned& planned) {
  Operation& operation = effects.operation();
  CCTL_TRY(const Placement accepted, checkDataPresent(operation, planned));
  for (const auto& [id, host] : accepted)
    CCTL_CHECK(askHost(operation.fleet, host,
                       protocol::DataAcceptRequest{operation.ref(id), effects.caller()}));
  return {};
}

}  // namespace cctl::ops
