#include "ops/masters/checkout_push.h"

#include <algorithm>
#include <functional>
#include "model/config/master_service.h"
#include "ops/checkout/inventory_commit.h"
#include "ops/core/audit_entry.h"
#include "ops/core/command_snapshot.h"
#include "ops/masters/authorized_keys.h"
#include "ops/masters/bundle_loading.h"
#include "ops/masters/bundle_merge.h"
#include "ops/masters/bundle_push.h"
#include "ops/masters/sign_off_guard.h"
#include "ops/state/superseded.h"

namespace cctl::ops {
namespace {

constexpr int kMostBundleAttempts = 5;

// The masters must keep watching a host that has instances.
Result<void> checkNoHostIsDropped(Operation& operation, const MasterRoutes& routes) {
  const auto is_dropped = [&](const HostName& host) {
    return routes.contains(host) && operation.inventory().findHost(host) == nullptr;
  };
  if (std::none_of(routes.begin(), routes.end(),
                   [&](const auto& one) { return is_dropped(one.first); }))
    return {};
  CCTL_TRY(const auto all, readAllDesired(operation.registers));
  for (const auto& [service, desired] : all)
    for (const Placed& placed : placementOf(service, desired))
      if (is_dropped(placed.host) && service.str() != kMasterService)
        return fail(Code::kRefused,
                    "this inventory lacks {}, where {} is placed; update your checkout, or run "
                    "'clusterctl apply {}' to move it",
                    placed.host, placed.instance, service);
  return {};
}

// Authorizes the masters on new and changed hosts. One that no master watches may have lost their
// keys by `unbootstrap`.
Result<void> updateRoutes(Operation& operation, const MasterRecord& record, MasterRoutes& routes) {
  const Inventory& inventory = operation.inventory();
  CCTL_CHECK(checkNoHostIsDropped(operation, routes));
  for (const HostName& host : inventory.host_order)
    if (!routes.contains(host)) operation.fleet.begin({host}, Need::kShim);
  // The leader reaches the other hosts, and has the same settings for them.
  std::vector<HostConnection*> changed = connectedOf(operation.fleet, operation.fleet.inUse());
  std::erase_if(changed, [&](const HostConnection* host) {
    const auto route = routes.find(host->name);
    return route != routes.end() && host->hello.watched &&
           route->second.stamp == routeStamp(*inventory.findHost(host->name), *host, record.keys);
  });
  for (const auto& [host, error] : authorizeOn(operation, changed, record, routes))
    operation.events.warning(
        host.str(), "the masters were not authorized: " + withoutHost(host, error.message));

  return checkReachesRegistry(inventory, routes);
}

// A command records its files before it replaces the bundle, and reads the record of the files
// after that of the bundle. So it either sees a colleague's change, or fails with kConflict.
Result<Bundle> nextBundle(Operation& operation, const MasterRecord& record, const Bundle& current,
                          Sent sent) {
  const Inventory& inventory = operation.inventory();
  const bool sends_settings = checkoutApplies(operation, sent.settings);
  // Each manifest would take the outdated variables along.
  if (!sends_settings) sent.all_except.reset();
  BundleUpdate update{inventory, {}, {}, {}};
  update.is_sent = [&update, is_sent = sentFiles(inventory, sent)](const std::string& name) {
    return is_sent(name) && !update.kept.contains(name);
  };
  CCTL_TRY(MasterRoutes routes, routesOf(current));
  if (sends_settings) CCTL_CHECK(updateRoutes(operation, record, routes));
  CCTL_TRY(update.own, makeBundle(inventory, routes, operation.cancel));
  Bundle local = localEntriesOf(update.own);
  // Other signers are recorded only once the guard has passed them. Otherwise an outdated file that
  // it withholds would count as the current one.
  Bundle signers;
  if (isAboutWholeInventory(sent.settings) && local.contains(kBundledSigners) &&
      current.contains(kBundledSigners) && local.at(kBundledSigners) != current.at(kBundledSigners))
    signers.insert(local.extract(kBundledSigners));
  CCTL_TRY(update.kept, recordCheckout(operation, sent, &local));
  if (!sends_settings) update.kept.insert(kClusterFile);
  CCTL_TRY(Bundle bundle, mergeBundles(current, update));
  const bool is_whole = bundle == update.own;
  if (!update.kept.contains(kClusterFile)) {
    CCTL_TRY(bundle, guardSignOff(operation, current, std::move(bundle)));
  }
  if (!signers.empty() && std::ranges::includes(bundle, signers))
    CCTL_CHECK(recordCheckout(operation, sent, &signers));
  if (is_whole || bundle != current)
    CCTL_CHECK(recordBundleCommit(operation, bundleDigest(bundle), is_whole ? "" : record.bundle));
  return bundle;
}

// Replaces the bundle of `record`, or fails with kConflict. `operation` may be a snapshot of
// `live`.
Result<void> publishBundle(Operation& live, Operation& operation, const MasterRecord& record,
                           const Bundle& current, const Bundle& bundle) {
  if (bundle == current) return {};
  HostErrors unreachable;
  const std::vector<HostConnection*> masters =
      connectedMasters(operation.fleet, record.keys, unreachable);
  if (masters.empty()) return fail(describeHostErrors(unreachable));
  // A master whose host misses the bundle fetches it from the others.
  const auto stored = doForEach(operation.fleet, masters, [&](HostConnection* host) {
    return storeBundle(*host, bundle, operation.caller(0));
  });
  if (std::ranges::none_of(stored, [](const auto& one) { return one.has_value(); }))
    return stored.front();
  const std::string digest = bundleDigest(bundle);
  CCTL_CHECK(replaceBundle(operation.registers, record, digest));
  const std::vector<std::string> changes = changesBetween(current, bundle);
  operation.events.step("", fmt::format("pushed the inventory to the masters{}{}",
                                        changes.empty() ? "" : ": ", fmt::join(changes, ", ")));
  if (std::ranges::any_of(changes, [](const auto& one) { return one.ends_with("cluster.yaml"); }))
    tryToRecordInAudit(live, AuditChain::kAccess, "edit", "the masters got another cluster.yaml");
  pruneMasterFiles(live, masters, digest);
  return awaitBundleLoaded(operation, namesOf(masters));
}

Result<void> pushInventory(Operation& live, const MasterRecord& record, const Sent& sent) {
  const ServiceName own_service(kMasterService);
  CCTL_TRY(const auto snapshot,
           CommandSnapshot::read(live, {.keys = {supersededKey({}), "desired/" + own_service.str(),
                                                 commitsKey(own_service)}}));
  Operation& operation = snapshot->operation();
  HostErrors unreachable;
  if (connectedMasters(operation.fleet, record.keys, unreachable).empty())
    return fail(Code::kUnreachable, "none of their hosts is reachable");
  CCTL_CHECK(checkCommitted(operation));
  CCTL_TRY(const Bundle current, fetchBundle(operation.fleet, record));
  CCTL_TRY(const Bundle bundle, nextBundle(operation, record, current, sent));
  return publishBundle(live, operation, record, current, bundle);
}

Result<void> sendOnce(Operation& operation, Operation& observer, const Sent& sent) {
  CCTL_TRY(const MasterRecord record, readMasterRecord(observer.registers));
  if (!record.keys.empty())
    return pushInventory(operation, record, sent).transform_error([](const Error& error) {
      return error.context(
          "the masters keep their previous inventory until 'clusterctl sync' succeeds");
    });
  // A write would initialize the registry of a cluster that has none.
  CCTL_TRY(const std::vector<std::string> deployed, observer.registers.list("desired/"));
  if (deployed.empty() || !checkCommitted(operation)) return {};
  const auto recorded = recordCheckout(observer, sent, nullptr);
  return recorded ? Result<void>()
                  : fail(recorded.error().context("the inventory's changes were not recorded"));
}

// An operator's `sync` takes no lock, so the bundle may have changed since the job was admitted.
Result<void> sendJobSettingsOnce(Operation& operation, const Inventory& deployed,
                                 AdmittedSettings settings) {
  const ServiceName& application = settings.application;
  CCTL_TRY(const MasterRecord record, readMasterRecord(operation.registers));
  if (record.keys.empty()) return recordJobFiles(operation, deployed, application);
  CCTL_TRY(const Bundle current, fetchBundle(operation.fleet, record));
  CCTL_TRY(const Inventory copy, inventoryOfBundle(current));
  if (!copy.hasService(application) ||
      copy.processesOf(application) != deployed.processesOf(application))
    return fail(Code::kStalePlan, "an operator has changed its processes meanwhile");
  for (const auto& [process, granted] : grantsOf(copy, application))
    settings.limitGrant(process, granted);
  CCTL_TRY(const Inventory merged, withJobSettings(copy, settings));
  CCTL_TRY(const Bundle bundle, withApplication(current, merged, application, settings.grants));
  CCTL_CHECK(recordJobFiles(operation, merged, application));
  if (bundle != current)
    CCTL_CHECK(recordBundleCommit(operation, bundleDigest(bundle), record.bundle));
  operation.reached("replace bundle");
  return publishBundle(operation, operation, record, current, bundle);
}

// Repeats `send` while other commands replace the bundle. Its argument says whether it is the first
// attempt.
Result<void> sendUntilUncontested(const std::function<Result<void>(bool)>& send) {
  Result<void> done = send(true);
  for (int i = 1; i < kMostBundleAttempts && !done && done.error().code == Code::kConflict; ++i)
    done = send(false);
  return done;
}

}  // namespace

Result<void> sendCheckout(Operation& operation, Operation& observer, const Sent& sent) {
  if (!operation.secrets.runs_sources || operation.inventory().is_partial) return {};
  Result<void> done = sendUntilUncontested(
      [&](bool is_first) { return sendOnce(operation, is_first ? observer : operation, sent); });
  if (!done && done.error().code == Code::kRefused && sent.settings != CheckoutUse::kNone &&
      !sent.services.empty())
    std::ignore = sendCheckout(operation, operation, {CheckoutUse::kNone, sent.services});
  return done;
}

void sendJobSettings(const Operation& operation, const Inventory& deployed,
                     const AdmittedSettings& settings) {
  if (deployed.isGenerated(settings.application)) return;  // it has no manifest of its own
  Operation job = operation;
  job.checkout = std::make_shared<CheckoutState>();
  job.checkout->commit = settings.job.commit
                             ? Result<GitCommit>(*settings.job.commit)
                             : fail(Code::kNotFound, "it is not in a git repository");
  job.reached("send settings");
  const Result<void> done = sendUntilUncontested(
      [&](bool /*is_first*/) { return sendJobSettingsOnce(job, deployed, settings); });
  if (!done)
    job.warnOnce(
        settings.application.str(),
        "runs with this job's settings, but the masters keep their manifest until the next job: " +
            done.error().message);
}

bool sendCheckoutOrWarn(Operation& operation, Operation& observer, const Sent& sent) {
  if (operation.isCancelled()) return true;
  const Result<void> done = sendCheckout(operation, observer, sent);
  if (!done) operation.warnOnce("", done.error().message);
  return done.has_value();
}

}  // namespace cctl::ops
