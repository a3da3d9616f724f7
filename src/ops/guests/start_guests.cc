#include "ops/guests/start_guests.h"

#include <algorithm>

#include "ops/advice/refusals.h"
#include "ops/core/probe.h"
#include "ops/engine/reconcile.h"
#include "ops/guests/guests.h"
#include "ops/state/open_change.h"
#include "ops/state/operator_state.h"

namespace cctl::ops {
namespace {

constexpr Millis kGuestPatience = std::chrono::minutes(5);
constexpr Millis kGuestPoll{200};

// Starts one guest. It waits for the lock, because the leader may be repairing the same guest.
Result<void> repairGuest(Operation& operation, const ServiceName& guest, const Desired& desired,
                         const HostName& home) {
  std::set<HostName> hosts = recordedHosts(desired, {});
  hosts.insert(home);
  std::erase_if(hosts, [&](const HostName& one) { return !operation.inventory().findHost(one); });
  RepairPolicy policy = syncPolicy();
  policy.action = "migrate";
  policy.lock_wait = kGuestPatience;
  policy.hosts.emplace(hosts.begin(), hosts.end());
  operation.fleet.begin(*policy.hosts, Need::kPlaced);
  CCTL_TRY(const Reconciled done, observeAndReconcile(operation, guest, policy));
  for (const Drift& one : done.repaired)
    if (one.kind == Wrong::kApart) operation.events.phase(one.repaired);
  if (done.locked_by) return fail(*done.locked_by);
  // A program that was started and is not ready has already caused a warning, and its shim keeps
  // trying.
  for (const InstanceFailure& one : done.failures)
    if (one.unreachable || !one.cause.message.empty()) return fail(Code::kFailed, "{}", one.text());
  return {};
}

// Completes the owner's interrupted move, or closes its interrupted rollback, because its guests
// stay down until then. If that fails, their start reports it.
void recoverOwner(Operation& operation, const ServiceName& owner, const HostName& home) {
  if (operation.inventory().findHost(home) == nullptr) return;
  operation.fleet.begin({home}, Need::kPlaced);
  std::ignore = observeAndReconcile(operation, owner, recoveryPolicy("migrate"));
}

Result<void> awaitGuest(Operation& operation, const ServiceName& guest, const Desired& desired,
                        const HostName& home) {
  const auto is_returning = [](const protocol::InstanceStatus& one) { return one.awaits_owner; };
  for (const Timer timer(operation.runtime(), kGuestPatience);;) {
    CCTL_TRY(const HostReport report,
             reportOf(operation.fleet, home, guest.str(), operation.cancel));
    if (std::ranges::any_of(report.instances, is_returning) && !timer.passed()) {
      CCTL_CHECK(operation.runtime().sleep(kGuestPoll, operation.cancel));
      continue;
    }
    for (const auto& [index, host] : desired.placement) {
      const protocol::InstanceStatus* status = findGeneration(report.instances, index);
      if (isStopped(desired, index)) continue;
      if (status == nullptr) return fail(Code::kFailed, "it is missing on {}", home);
      if (status->waits) return fail(Code::kFailed, "it still waits on {}", home);
      if (status->wanted && status->state != protocol::InstanceState::kReady)
        operation.events.warning(InstanceId{guest, index}.text(),
                                 fmt::format("is not ready; see 'clusterctl status {}'", guest));
    }
    return {};
  }
}

}  // namespace

Result<void> startGuests(Operation& caller, const ServiceName& owner,
                         const std::set<ServiceName>& except) {
  Operation operation = caller;
  operation.deployed.reset();  // the command may have changed the guests' manifests
  const auto all = readAllDesired(operation.registers);
  if (!all)
    return fail(Code::kPartial, "the guests of {} may not run yet: {}", owner, all.error().message);
  const std::optional<HostName> home =
      all->contains(owner) ? dataHostOf(all->at(owner)) : std::nullopt;
  const std::vector<ServiceName> guests = home ? guestsOf(*all, owner) : std::vector<ServiceName>();
  if (guests.empty()) return {};
  if (isOpen(all->at(owner)) && !restsAtCanary(all->at(owner)))
    recoverOwner(operation, owner, *home);
  Refusals failures;
  for (const ServiceName& guest : guests) {
    if (except.contains(guest)) continue;
    const Desired& desired = all->at(guest);
    const auto start = [&]() -> Result<void> {
      operation.reached("bring guest");
      CCTL_CHECK(repairGuest(operation, guest, desired, *home));
      return awaitGuest(operation, guest, desired, *home);
    };
    // The guests of a stopped owner wait, because it has not yet used its new data or its new host.
    if (isStopped(all->at(owner), 0)) {
      if (stoppedIndexes(desired).empty() && (dataHostOf(desired) != home || !start()))
        operation.warnOnce(
            guest.str(),
            fmt::format("may wait for 'clusterctl start {}' and 'clusterctl sync'", owner));
    } else if (const Result<void> done = start(); !done) {
      failures.add(
          fail(Code::kPartial,
               "{} does not run with the data of {} yet: {}; 'clusterctl sync' tries again", guest,
               owner, done.error().message));
    }
  }
  return failures.result();
}

}  // namespace cctl::ops
