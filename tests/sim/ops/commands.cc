#include "sim/ops/commands.h"

#include "model/config/spec.h"
#include "model/core/primary.h"
#include "ops/artifacts/release_source.h"
#include "ops/checkout/job_settings.h"
#include "ops/commands/apply_inventory.h"
#include "ops/commands/backup.h"
#include "ops/commands/rebalance.h"
#include "ops/commands/retire.h"
#include "ops/commands/roll_out.h"
#include "ops/commands/rollback.h"
#include "ops/commands/scale.h"
#include "ops/commands/withdraw.h"
#include "ops/engine/sync.h"
#include "sim/ops/world.h"

namespace cctl::opsim {
namespace {

// Of an operation that returned an error instead of an outcome.
Report refused(const Error& error) {
  return {error.code == Code::kNoQuorum ? Verdict::kNoQuorum : Verdict::kFailed, error, "", true};
}

Report ended(const ops::Propagation& after, const std::optional<Error>& error, bool complete) {
  if (error)
    return {error->code == Code::kRolledBack ? Verdict::kRolledBack : Verdict::kFailed, error};
  const bool clean = !after.hasFailed() && after.unpushed.empty();
  return {complete && clean ? Verdict::kDone : Verdict::kFailed};
}

template <typename Outcome>
bool isComplete(const Outcome& outcome) {
  return outcome.failures.empty() && outcome.skipped.empty();
}

bool isComplete(const ops::DeployOutcome& outcome) {
  return isComplete<ops::ChangeOutcome>(outcome) && outcome.laterFailures().empty();
}

bool isComplete(const ops::ApplyOutcome& outcome) {
  return std::ranges::all_of(outcome.proposal.services,
                             [](const auto& one) { return one.skipped.empty(); }) &&
         std::ranges::all_of(outcome.services,
                             [](const auto& one) { return isComplete(one.outcome); });
}

bool isComplete(const ops::MigrateOutcome& outcome) {
  return std::all_of(outcome.services.begin(), outcome.services.end(),
                     [](const auto& one) { return !one.outcome || isComplete(*one.outcome); });
}

template <typename Outcome>
Report reportOf(const Result<Outcome>& outcome) {
  if (!outcome) return refused(outcome.error());
  Report report = ended(outcome->propagation, outcome->error, isComplete(*outcome));
  for (const ops::InstanceFailure& one : outcome->failures) report.failures += one.text() + "\n";
  return report;
}

ops::LifecycleRequest requestFor(ops::Action action, const std::string& target) {
  ops::LifecycleRequest request;
  request.action = action;
  request.targets = {parseTarget(target).value()};
  return request;
}

}  // namespace

Command deploy(const std::string& service, const std::string& version,
               const Adjust<ops::DeployRequest>& adjust) {
  ops::DeployRequest request;
  request.service = ServiceName(service);
  request.version = Version(version);
  if (adjust) adjust(request);
  const ops::ReleaseSource* stored =
      version == kSystemVersion ? nullptr : &World::release(service, version);
  return {fmt::format("deploy {} {}", service, version), [=](ops::Operation& operation) {
            ops::DeployRequest own = request;
            // Reading the store again would take most of a simulation's time.
            if (stored != nullptr && stored->store->directory() == operation.inventory().releases)
              own.sources.given = [&](const ServiceName&, const Version&) { return *stored; };
            return reportOf(ops::deploy(operation, own).transform(ops::combineOutcomes));
          }};
}

void addJobSettings(const Inventory& checkout, ops::DeployRequest& request) {
  const auto sent =
      ops::encodeJobSettings(ops::jobSettingsOf(checkout, checkout.applicationOf(request.service)))
          .and_then(ops::decodeJobSettings);
  request.job = {.manifest = manifestDigest(checkout, request.service),
                 .settings = std::make_shared<const ops::JobSettings>(sent.value()),
                 .may_send_settings = true,
                 .allows_privileged = true};
}

Command rollback(const std::string& service, const std::string& version,
                 const Adjust<ops::DeployRequest>& adjust, const std::string& change) {
  return {fmt::format("rollback {} {}", service, version), [=](ops::Operation& operation) {
            ops::DeployRequest request;
            request.service = ServiceName(service);
            if (adjust) adjust(request);
            const auto to = version.empty() ? std::nullopt : std::optional(Version(version));
            const auto outcome = ops::rollback(operation, request, to, change);
            if (outcome && !outcome->done.empty()) return Report();
            return reportOf(outcome.transform(
                [](const auto& one) { return ops::combineOutcomes(one.processes); }));
          }};
}

Command apply(bool skip_unreachable) {
  return applyWith([&](auto& request) { request.skip_unreachable = skip_unreachable; });
}

Command applyWith(const Adjust<ops::ApplyRequest>& adjust) {
  ops::ApplyRequest request;
  adjust(request);
  return {"apply", [=](ops::Operation& operation) {
            return reportOf(ops::applyInventory(operation, request));
          }};
}

Command lifecycle(ops::Action action, const std::string& target, bool skip_unreachable) {
  return lifecycle(action, target, [&](ops::ChangeOptions& options) {
    options.skip_unreachable = skip_unreachable;
  });
}

Command lifecycle(ops::Action action, const std::string& target,
                  const Adjust<ops::ChangeOptions>& adjust) {
  ops::LifecycleRequest request = requestFor(action, target);
  adjust(request);
  return {fmt::format("{} {}", ops::actionName(action), target),
          [=](ops::Operation& operation) { return reportOf(ops::lifecycle(operation, request)); }};
}

Command lifecycle(const ops::LifecycleRequest& request) {
  return {std::string(ops::actionName(request.action)),
          [=](ops::Operation& operation) { return reportOf(ops::lifecycle(operation, request)); }};
}

Command start(const std::string& target) { return lifecycle(ops::Action::kStart, target, false); }
Command stop(const std::string& target) { return lifecycle(ops::Action::kStop, target, false); }
Command restart(const std::string& target) {
  return lifecycle(ops::Action::kRestart, target, false);
}
Command reload(const std::string& target) { return lifecycle(ops::Action::kReload, target, false); }

Command withoutQuorum(ops::Action action, const std::string& target) {
  return {fmt::format("{} {} --without-quorum", ops::actionName(action), target),
          [=](ops::Operation& operation) {
            return reportOf(ops::lifecycleWithoutQuorum(operation, requestFor(action, target)));
          },
          true};
}

Command scale(const std::string& service, std::optional<int> count,
              const Adjust<ops::ChangeOptions>& adjust) {
  ops::ScaleRequest request;
  request.service = ServiceName(service);
  request.count = count;
  if (adjust) adjust(request);
  return {fmt::format("scale {} {}", service, count ? std::to_string(*count) : "--reset"),
          [=](ops::Operation& operation) { return reportOf(ops::scale(operation, request)); }};
}

Command drainInstance(const std::string& instance) {
  return lifecycle(ops::Action::kDrain, instance, false);
}

Command undrainInstance(const std::string& instance) {
  return lifecycle(ops::Action::kUndrain, instance, false);
}

Command interruptRollout(const std::string& service) {
  return rollback(service, "", [](ops::DeployRequest& request) { request.interrupts = true; });
}

Command retire(const std::string& service, bool skip_unreachable) {
  return {"retire " + service, [=](ops::Operation& operation) {
            ops::RetireRequest request;
            request.service = ServiceName(service);
            request.skip_unreachable = skip_unreachable;
            const auto outcome = ops::retire(operation, request);
            if (!outcome) return refused(outcome.error());
            return ended(outcome->propagation, std::nullopt,
                         outcome->failed.empty() && outcome->skipped.empty());
          }};
}

Command migrate(const std::string& instance, const std::string& to,
                const Adjust<ops::MigrateRequest>& adjust) {
  ops::MigrateRequest request;
  request.target = parseTarget(instance).value();
  request.to = HostName(to);
  if (adjust) adjust(request);
  return {fmt::format("migrate {} --to {}", instance, to),
          [=](ops::Operation& operation) { return reportOf(ops::migrate(operation, request)); }};
}

Command restoreData(const std::string& instance, const std::string& to,
                    const Adjust<ops::ChangeOptions>& adjust) {
  ops::RestoreDataRequest request;
  request.id =
      parseInstanceId(instance).value_or(InstanceId{ServiceName(instance), kWholeReplicaSet});
  if (!to.empty()) request.to = HostName(to);
  adjust(request);
  return {fmt::format("data restore {} {}", instance, to), [=](ops::Operation& operation) {
            return reportOf(Result<ops::MigrateOutcome>(ops::restoreData(operation, request)));
          }};
}

Command restoreWithVersion(const std::string& instance) {
  ops::RestoreDataRequest request;
  request.id = parseInstanceId(instance).value();
  request.with_version = true;
  return {fmt::format("data restore {} --with-version", instance), [=](ops::Operation& operation) {
            return reportOf(Result<ops::MigrateOutcome>(ops::restoreData(operation, request)));
          }};
}

Command drain(const std::string& host, ops::OnStuck on_stuck, bool skip_unreachable) {
  return drain({{Millis(0), skip_unreachable}, HostName(host), on_stuck});
}

Command drain(const ops::DrainRequest& request) {
  return {"drain " + request.host.str(), [=](ops::Operation& operation) {
            const auto outcome = ops::drain(operation, request);
            if (!outcome) return refused(outcome.error());
            return ended(outcome->propagation, outcome->error,
                         outcome->failures.empty() &&
                             isComplete(static_cast<const ops::MigrateOutcome&>(*outcome)));
          }};
}

Command rebalance() {
  return {"rebalance", [](ops::Operation& operation) {
            const auto outcome = ops::rebalance(operation, {});
            if (!outcome) return refused(outcome.error());
            return ended(outcome->propagation, outcome->error,
                         isComplete(static_cast<const ops::MigrateOutcome&>(*outcome)));
          }};
}

Command undrain(const std::string& host, bool back) {
  return {"undrain " + host, [=](ops::Operation& operation) {
            const auto outcome = ops::undrain(operation, {{}, HostName(host), back});
            if (!outcome) return refused(outcome.error());
            return ended(outcome->propagation,
                         outcome->error ? outcome->error : outcome->back.error,
                         outcome->failures.empty());
          }};
}

Command unbootstrap(const std::string& host, const std::function<bool()>& clear) {
  return {"unbootstrap " + host, [=](ops::Operation& operation) {
            const std::set<HostName> hosts = {HostName(host)};
            bool cleared = true;
            const auto after = ops::withdrawFrom(operation, hosts, Millis(0), [&] {
              cleared = clear();
              return cleared ? hosts : std::set<HostName>();
            });
            return after ? ended(*after, std::nullopt, cleared) : refused(after.error());
          }};
}

Command sync() {
  return {"sync", [](ops::Operation& operation) {
            const auto outcome = ops::syncServices(operation, false);
            if (!outcome) return refused(outcome.error());
            return ended(outcome->propagation, std::nullopt, outcome->propagation.missed.empty());
          }};
}

}  // namespace cctl::opsim
