// The result of `resolve`: what a command wants, in terms that do not name the command.
//
// `deploy`, `apply`, `rollback`, moves and `serve --install` pass through the five stages of this
// folder, and differ only in the first.
//
//   resolve     Wanted     each service's spec, release, values and placement rule. Only this stage
//                          knows the command and the sources of releases.
//   observe     Seen       registers, placements, plans and the hosts' answers. It changes nothing.
//                          It places and plans first, because further questions depend on the plan.
//   decide      Proposal   groups of plans, with refusals and warnings. Pure. decide_checks.cc has
//                          one row for each check. An empty proposal is the only "nothing to do".
//   carry_out   outcomes   For each group: push, lock, observe, decide again within what was
//                          approved, execute, and send its files to the masters.
//   finish                 Once for each command, also after a failure: record the checkout, update
//                          the masters and the hosts, and report on the ingress.
//
// A *group* is services that succeed or roll back together, such as the processes of an
// application. A command with several groups decides on all of them before the first. With one
// group, the decision under the lock comes before the first change anyway, so it only places before
// the lock.
//
// `plan` and dry runs print the proposal. They install, push and lock nothing.
#pragma once

#include "ops/artifacts/push.h"
#include "ops/change/request.h"
#include "ops/checkout/checkout.h"
#include "ops/placement/host_load.h"
#include "ops/plan/intent.h"
#include "ops/secrets/secret_values.h"

namespace cctl::ops {

struct RolloutOptions : ChangeOptions {
  bool force = false;         // replaces also what is up to date
  bool version_only = false;  // kStalePlan if the inventory changes more than the version
  bool roll_back = true;      // false: stop where it failed, and leave what was done
  bool canary_only = false;   // leaves the rollout open after the canary
  bool repeat_hooks = false;  // also if they have succeeded for this version
  std::optional<GitCommit> source_commit{};  // in a master: as its client says
  bool orders_certificates = false;          // as `apply` does
  std::optional<RestoreSource> with_data{};  // a rollback also restores this snapshot
  std::string takes_over{};                  // the ID of a running operation, whose locks it takes
  ProcfileUse procfile{};                    // of a commit that the command builds
  std::function<Result<void>(const std::string& question)> confirm{};  // set only at a terminal
};

struct AdmittedSettings;

enum class Goal {
  kRollOut,
  kRemove,
  kKeepCanary,  // the service is compared with the inventory, and stays as it is
  kNone,        // it has no version to run
};

struct WantedService {
  ServiceName service{};
  Goal goal = Goal::kRollOut;
  PlanKind kind = PlanKind::kDeploy;  // with `moves`, this stands for kMove
  std::string action{};               // for the history
  bool is_of_apply = false;           // the history calls it a deploy if it names a version
  RolloutOptions options{};

  // The spec. Hosts and other services are those of the operation's inventory.
  std::shared_ptr<const Inventory> inventory{};
  Version version{};
  bool stateful = false;         // also if only today's manifest says so
  bool from_checkout = false;    // today's manifest, with the secrets of their sources
  bool names_version = false;    // the operator has asked for this version, so its hooks are due
  bool keeps_variables = false;  // as they are deployed
  bool yields_to_colleagues = false;  // it must not undo a change that somebody else has made
  bool may_restore_secrets = false;   // the operator has used --set, or will be asked

  // Set if a master deploys the cluster's settings in place of its own.
  struct Overruled {
    std::shared_ptr<const Inventory> inventory;
    SettingsMark mark;
  };
  std::optional<Overruled> overruled{};
  std::shared_ptr<const AdmittedSettings> from_job{};  // set if it deploys those of its client

  // The release. Planning needs only its digest.
  std::string release_digest{};
  std::shared_ptr<const ReleaseInfo> files{};  // as the store has them, if it does
  std::optional<ReleaseSource> release{};      // verified, and ready to be pushed
  std::string needs_setuid{};                  // see programNeedingSetuid()
  bool names_source = false;                   // with --from or --image
  ServiceName sibling{};  // of a new process: the one whose version and release it takes

  // The placement. With `moves`, only those instances change, and only their host.
  std::map<int, HostName> moves{};
  std::optional<Scale> scale{};            // of an addition: what it makes the count
  bool starts_if_stopped = false;          // if all of its instances are
  std::optional<RestoreSource> restore{};  // the data of its only instance, or of that of `moves`
  Placement approved{};                    // new instances go there if the rules allow it
  bool has_canary = true;                  // with `canary_only`; false: no instance changes
  bool requires_dependencies = false;      // otherwise one that is not deployed only causes advice
  HostErrors unfit{};                      // could not take the release; see plan/unfit_hosts.h
  bool joins_recovery = false;             // see Intent

  std::string retired{};  // for Goal::kNone: that it was, and what brings it back
  // Pure. Whether a plan stays within what the operator has seen.
  std::function<Result<void>(const Planned&)> approve{};

  const Manifest& manifest() const { return inventory->services.at(service); }
  bool hasSpec() const { return goal == Goal::kRollOut || goal == Goal::kKeepCanary; }
  bool isMove() const { return !moves.empty(); }
  SecretsFrom secretsFrom() const {
    return from_checkout ? SecretsFrom::kSources : SecretsFrom::kHosts;
  }
  bool isRollback() const { return kind == PlanKind::kRollback; }
  bool isAddition() const { return kind == PlanKind::kAddition; }
  bool hasHooks() const {
    return names_version && (manifest().hooks.pre_deploy || manifest().hooks.post_deploy);
  }
};

// For a job that is refused. `apply` would give the running code the settings of the job's commit.
inline std::string adviceToDeploy(const WantedService& wanted) {
  const std::optional<GitCommit>& source = wanted.options.source_commit;
  const bool needs_version =
      wanted.manifest().has_release &&
      !(source && wanted.version.str().starts_with("g" + source->id.substr(0, 12)));
  return fmt::format("run 'clusterctl deploy {}{}' over SSH in this commit's checkout",
                     wanted.inventory->applicationOf(wanted.service),
                     needs_version ? " " + wanted.version.str() : "");
}

struct Wanted {
  std::vector<WantedService> services{};  // dependencies first
  // All that the command rolls out or removes, also if `services` is only one group of them.
  std::set<ServiceName> scope{};
  std::set<ServiceName> spared{};  // colleagues' services that the inventory lacks, and that stay
  CheckoutUse settings = CheckoutUse::kIfCurrent;
  // Resolves again what may have changed while the command waited for its locks.
  std::function<Result<std::vector<WantedService>>(Operation&, std::vector<WantedService>)> renew{};

  void add(WantedService one) {
    if (one.goal == Goal::kRollOut || one.goal == Goal::kRemove) scope.insert(one.service);
    services.push_back(std::move(one));
  }
};

}  // namespace cctl::ops
