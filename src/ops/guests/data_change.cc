#include "ops/guests/data_change.h"

#include <algorithm>
#include <chrono>

#include "ops/advice/refusals.h"
#include "ops/core/observe.h"
#include "ops/engine/execute_intent.h"
#include "ops/engine/executor.h"
#include "ops/guests/guests.h"
#include "ops/guests/start_guests.h"
#include "ops/rendering/deployed.h"

namespace cctl::ops {
namespace {

// The least wait for a guest's lock, which a master holds briefly during a repair.
constexpr Millis kLeastGuestLockWait = std::chrono::seconds(30);

struct StoppedGuest {
  ServiceName service;
  HostName host;
  std::vector<InstanceId> instances;
};

// The order in which guests stop. Those with routes come last, so that visitors are served while a
// worker finishes its task.
std::vector<ServiceName> inOrderOfStops(const std::vector<ServiceName>& guests,
                                        const ServiceMap& services) {
  std::vector<ServiceName> order = stopOrder(services, {guests.begin(), guests.end()});
  std::stable_partition(order.begin(), order.end(), [&](const ServiceName& one) {
    return !services.contains(one) || services.at(one).routes.empty();
  });
  return order;
}

Result<void> runUnderGuestLock(Operation& operation, const RunSetting& setting, const Plan& plan) {
  const ServiceName& guest = setting.manifest->service;
  Lease* const lease = operation.registers.leaseOn(guest);
  if (lease == nullptr)
    return fail(Code::kStalePlan, "it was deployed meanwhile; run the same command again");
  const Progress progress = execute({operation, *lease, setting}, plan);
  if (progress.error) return fail(*progress.error);
  if (progress.results.failures.empty()) return {};
  const InstanceFailure& failure = progress.results.failures.front();
  return fail(failure.unreachable ? Code::kUnreachable : Code::kFailed, "{}", failure.text());
}

// Stops the guests on the owner's host. It does nothing if that host is lost, because all that runs
// there is given up.
Result<void> stopGuestsOf(Operation& operation, const Placed& owner,
                          std::vector<StoppedGuest>& stopped) {
  if (operation.inventory().findHost(owner.host) == nullptr || !operation.fleet.await(owner.host))
    return {};
  CCTL_TRY(const auto all, readAllDesired(operation.registers));
  const std::vector<ServiceName> guests = guestsOf(all, owner.instance.service);
  // a copy, so that the caller caches no manifest that it may still change
  Operation own = operation;
  CCTL_TRY(const ServiceMap* services, servicesAsDeployed(own));
  for (const ServiceName& guest : inOrderOfStops(guests, *services)) {
    Intent intent{Action::kPause, plainSetting(own, *services, guest)};
    for (const auto& [index, host] : all.at(guest).placement)
      intent.instances.push_back({{guest, index}, owner.host});
    intent.hosts = {owner.host};
    CCTL_TRY(const Planned planned, planIntent(own, intent));
    if (planned.plan.empty()) continue;
    own.events.phase(fmt::format("stopping {}, which uses the data of {}", guest, owner.instance));
    stopped.push_back({guest, owner.host, instancesOf(itemsOf<StopStep>(planned.plan))});
    if (const Result<void> done = runUnderGuestLock(own, intent.setting, planned.plan); !done)
      return fail(done.error().context(
          fmt::format("the data of {} was not changed: cannot stop {}", owner.instance, guest)));
  }
  return {};
}

// Sets the handover mark again on guests that are down. Their start has removed it, and undoing
// that start does not restore it.
Result<void> markAgainIfDown(Operation& operation, const StoppedGuest& guest) {
  CCTL_TRY(const Snapshot snapshot,
           observeService(operation, guest.service, std::vector{guest.host}));
  StopStep mark{{}, true, true};
  for (const InstanceId& id : guest.instances)
    if (const protocol::InstanceStatus* status = snapshot.current(guest.host, id.index);
        status != nullptr && !status->wanted && !status->waits && !heldBy(*status))
      mark.items.push_back({id, guest.host, status->generation});
  if (mark.items.empty()) return {};
  return runUnderGuestLock(operation, plainSetting(operation, guest.service), planOf({mark}));
}

}  // namespace

Result<DataChange> lockGuests(Operation& operation, const std::vector<Placed>& owners,
                              const std::string& action, Millis wait) {
  DataChange change;
  if (owners.empty()) return change;
  CCTL_TRY(const auto all, readAllDesired(operation.registers));
  std::set<ServiceName> unlocked;
  for (const Placed& owner : owners) {
    const std::vector<ServiceName> guests = guestsOf(all, owner.instance.service);
    if (owner.instance.index != 0 || guests.empty()) continue;
    change.owners.push_back(owner);
    for (const ServiceName& guest : guests)
      if (operation.registers.leaseOn(guest) == nullptr) unlocked.insert(guest);
  }
  if (unlocked.empty()) return change;
  operation.reached("lock guests");
  CCTL_TRY(change.locks,
           Change::begin(operation, {action, unlocked, std::max(wait, kLeastGuestLockWait), ""}));
  // The start of each guest has an entry of its own in the history.
  for (const ServiceName& guest : unlocked) change.locks->leaveUnrecorded(guest);
  return change;
}

Result<std::optional<Error>> changeData(Operation& operation, const DataChange& change,
                                        const std::function<Result<void>()>& work) {
  std::vector<StoppedGuest> stopped;
  Result<void> done;
  for (const Placed& owner : change.owners)
    if (done) done = stopGuestsOf(operation, owner, stopped);
  if (done) done = work();
  if (!done && stopped.empty()) return fail(done.error());

  Operation rest = operation;
  // the guests must start again, also after an interrupt
  if (operation.isCancelled()) rest.cancel = nullptr;
  Refusals down;
  for (const StoppedGuest& guest : stopped) down.add(markAgainIfDown(rest, guest));
  for (const Placed& owner : change.owners)
    down.add(
        startGuests(rest, owner.instance.service, done ? change.later : std::set<ServiceName>()));
  const Result<void> started = down.result();
  if (!done) return fail(started ? done.error() : withGuestsDown(done.error(), started.error()));
  if (started) return std::optional<Error>();
  return std::optional<Error>(withGuestsDown(std::nullopt, started.error()));
}

Error withGuestsDown(const std::optional<Error>& error, const Error& guests) {
  return {Code::kPartial, error ? error->message + "\n" + guests.message : guests.message};
}

}  // namespace cctl::ops
