#include "ops/change/carry_out.h"

#include <span>
#include "model/config/spec.h"
#include "ops/artifacts/release_source.h"
#include "ops/change/carry_out_group.h"
#include "ops/engine/reconcile.h"
#include "ops/guests/data_change.h"
#include "ops/guests/start_guests.h"
#include "ops/masters/checkout_push.h"
#include "ops/state/master_record.h"

namespace cctl::ops {
namespace {

// The command holds only the locks of its current group, so a colleague may have changed another
// service since. That one no longer runs as this checkout says.
void withholdOvertaken(Operation& operation, const Wanted& group, Sent& sent) {
  std::set<ServiceName> unlocked = sent.services;
  for (const WantedService& one : group.services) unlocked.erase(one.service);
  if (unlocked.empty()) return;
  const auto all = readAllDesired(operation.registers);
  if (!all) return;  // sending needs the registry too
  const Inventory& inventory = operation.inventory();
  for (const auto& [service, desired] : *all) {
    const Manifest* manifest = inventory.findService(service);
    if (!unlocked.contains(service) || manifest == nullptr ||
        isSpecOf(inventory, *manifest, Version(desired.version), desired.spec_digest))
      continue;
    for (const ServiceName& process : inventory.processesOf(inventory.applicationOf(service)))
      sent.services.erase(process);
    if (sent.all_except) sent.all_except->insert(service);
  }
}

// A pipeline that waits for the lock must find the new files. If they fit only together with those
// of a later group, `finish` sends them.
void storeForPipelines(Operation& operation, Operation& observer, const Wanted& group,
                       CommandEnd& end) {
  end.is_stored = false;
  if (readMasterRecord(observer.registers).value_or(MasterRecord()).keys.empty()) return;
  withholdOvertaken(operation, group, end.sent);
  const Result<void> stored =
      sendCheckout(operation, operation, {end.sent.settings, end.sent.services});
  end.is_stored = stored && !end.sent.all_except;
  if (!stored && operation.isCancelled()) operation.warnOnce("", stored.error().message);
}

Result<Changed> recoverStaleLock(GroupRun& run) {
  const WantedService& wanted = run.wanted.services.front();
  CCTL_CHECK(lockAndReconcile(run.operation, wanted.service,
                              recoveryPolicy(wanted.action, wanted.options.lock_wait)));
  run.outcomes.emplace_back().service = wanted.service;
  return Changed();
}

// A guest with a group of its own stays stopped until then. That group may have failed, or not
// begun.
void startRemainingGuests(const std::set<ServiceName>& owners, CarriedOut& done) {
  Operation operation = *done.operation;
  if (operation.isCancelled()) operation.cancel = nullptr;
  for (DeployOutcomes& group : done.groups)
    for (DeployOutcome& one : group)
      if (owners.contains(one.service))
        if (const Result<void> started = startGuests(operation, one.service); !started)
          one.error = withGuestsDown(one.error, started.error());
}

// What the groups of a command share.
struct GroupLedger {
  CarriedOut& done;
  std::vector<std::optional<Result<DeployOutcomes>>> results;  // nullopt: not begun
  std::set<ServiceName> awaited_owners{};
  std::atomic<bool> is_taken = false;  // see TaskTurn
};

// Gives one group its timeline and the transaction for its goal, and enters the result.
TaskEnd changeGroup(Operation& caller, const std::vector<Wanted>& groups, size_t index,
                    GroupLedger& ledger) {
  const Wanted& group = groups[index];
  const WantedService& first = group.services.front();
  Timeline timeline(caller.events, caller.runtime().wall());
  Operation operation = caller.with(timeline, first.release ? signedOffText(*first.release) : "");
  Sent& sent = ledger.done.end.sent;
  GroupRun run{operation, timeline, group,
               [&](const std::set<ServiceName>& services, Operation& observer) {
                 const TaskTurn turn(caller.runtime(), ledger.is_taken);
                 sent.services.insert(services.begin(), services.end());
                 storeForPipelines(operation, observer, group, ledger.done.end);
               }};
  for (const Wanted& other : std::span(groups).subspan(index + 1))
    for (const WantedService& one : other.services)
      if (one.goal == Goal::kRollOut) run.later.insert(one.service);
  const Result<Changed> changed = first.goal == Goal::kRollOut  ? pushThenLock(run)
                                  : first.goal == Goal::kRemove ? removeService(run)
                                                                : recoverStaleLock(run);
  caller.takeFindings(operation);

  const TaskTurn turn(caller.runtime(), ledger.is_taken);
  ledger.awaited_owners.merge(run.awaited_owners);
  for (const WantedService& one : run.wanted.services)
    if (sent.all_except && run.wanted.scope.contains(one.service) &&
        !sent.services.contains(one.service))
      sent.all_except->insert(one.service);
  ledger.done.needs_finish |= changed || (run.has_acted && changed.error().code != Code::kNoQuorum);
  if (!changed) {
    ledger.results[index] = fail(changed.error());
    return {.has_failed = true};
  }
  const bool has_failed = combineOutcomes(run.outcomes).error.has_value();
  ledger.results[index] = std::move(run.outcomes);
  return {has_failed, *changed};
}

// Of several errors, the command ends with one, and warns of the refusals among the others. Returns
// the first group that has failed, or null.
const Wanted* collectResults(const Operation& operation, const std::vector<Wanted>& groups,
                             GroupLedger& ledger) {
  CarriedOut& done = ledger.done;
  const Wanted* failed = nullptr;
  for (size_t i = 0; i < groups.size(); ++i) {
    if (!ledger.results[i] || !*ledger.results[i]) continue;
    const DeployOutcomes& outcomes = done.groups.emplace_back(std::move(**ledger.results[i]));
    if (failed == nullptr && combineOutcomes(outcomes).error) failed = &groups[i];
  }
  for (size_t i = 0; i < groups.size(); ++i) {
    if (!ledger.results[i] || *ledger.results[i]) continue;
    const Error& refusal = ledger.results[i]->error();
    if (failed == nullptr) {
      done.refusal = refusal;
      failed = &groups[i];
    } else if (refusal.code != Code::kCancelled) {
      operation.warnOnce(groups[i].services.front().service.str(), refusal.message);
    }
  }
  return failed;
}

}  // namespace

CarriedOut carryOut(Operation& operation, const std::vector<Wanted>& groups, TaskList list,
                    const Sent& sent) {
  CarriedOut done{.needs_finish = groups.empty(), .operation = operation, .end = {.sent = sent}};
  if (groups.empty()) return done;
  GroupLedger ledger{done, decltype(GroupLedger::results)(groups.size())};
  list.settings = sent.settings;
  Result<TasksDone> ran = runTasks(*done.operation, std::move(list), [&](size_t i, Operation& own) {
    return changeGroup(own, groups, i, ledger);
  });
  if (!ran) {
    done.refusal = ran.error();
    return done;
  }
  done.end.so_far = std::move(ran->so_far);
  done.end.unsynced = std::move(ran->unsynced);
  if (const Wanted* failed = collectResults(operation, groups, ledger); failed && done.needs_finish)
    withholdOvertaken(*done.operation, *failed, done.end.sent);
  startRemainingGuests(ledger.awaited_owners, done);
  return done;
}

CarriedOut carryOut(Operation& operation, const Wanted& group) {
  return carryOut(operation, {group}, {.tasks = {{.services = {group.services.front().service}}}},
                  {group.settings});
}

}  // namespace cctl::ops
