#include "ops/change/carry_out.h"

#include <span>
#include "model/config/spec.h"
#include "ops/artifacts/release_source.h"
#include "ops/change/carry_out_group.h"
#include "ops/data/data_change.h"
#include "ops/data/start_guests.h"
#include "ops/engine/reconcile.h"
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
        desired.spec_digest == specDigest(inventory, *manifest, Version(desired.version)))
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

// Gives one group its timeline and the transaction for its goal, and adds the result to `done`.
// Returns whether the `later` groups may follow.
bool changeGroup(Operation& caller, const Wanted& group, std::span<const Wanted> later,
                 CarriedOut& done, std::set<ServiceName>& awaited_owners) {
  const WantedService& first = group.services.front();
  Timeline timeline(caller.events, caller.runtime().wall());
  Operation operation = caller.with(timeline, first.release ? signedOffText(*first.release) : "");
  Sent& sent = done.end.sent;
  GroupRun run{operation, timeline, group,
               [&](const std::set<ServiceName>& services, Operation& observer) {
                 sent.services.insert(services.begin(), services.end());
                 storeForPipelines(operation, observer, group, done.end);
               }};
  for (const Wanted& other : later)
    for (const WantedService& one : other.services)
      if (one.goal == Goal::kRollOut) run.later.insert(one.service);
  const Result<Changed> changed = first.goal == Goal::kRollOut  ? pushThenLock(run)
                                  : first.goal == Goal::kRemove ? removeService(run)
                                                                : recoverStaleLock(run);
  awaited_owners.merge(run.awaited_owners);
  for (const WantedService& one : run.wanted.services)
    if (sent.all_except && run.wanted.scope.contains(one.service) &&
        !sent.services.contains(one.service))
      sent.all_except->insert(one.service);
  done.operation.emplace(operation.with(caller.events, operation.remark));
  done.end.unsynced = changed ? std::optional(*changed) : std::nullopt;
  done.needs_finish |= changed || (run.has_acted && changed.error().code != Code::kNoQuorum);
  if (!changed) {
    done.refusal = changed.error();
    return false;
  }
  return !combineOutcomes(done.groups.emplace_back(std::move(run.outcomes))).error;
}

}  // namespace

CarriedOut carryOut(Operation& operation, const std::vector<Wanted>& groups, const Sent& sent) {
  CarriedOut done{.needs_finish = groups.empty(), .operation = operation, .end = {.sent = sent}};
  std::set<ServiceName> awaited_owners;
  for (size_t i = 0; i < groups.size(); ++i) {
    // The next group renders from the endpoints and routes of the one before.
    if (i > 0)
      done.end.so_far.add(syncAfterChange(*done.operation, *done.end.unsynced, sent.settings));
    const std::span<const Wanted> later = std::span(groups).subspan(i + 1);
    if (changeGroup(operation, groups[i], later, done, awaited_owners)) continue;
    if (done.needs_finish) withholdOvertaken(*done.operation, groups[i], done.end.sent);
    break;
  }
  startRemainingGuests(awaited_owners, done);
  return done;
}

}  // namespace cctl::ops
