// The input and the result of a deploy.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include "ops/engine/dependants.h"
#include "ops/plan/host_load.h"
#include "ops/plan/progress.h"

namespace cctl::ops {

struct DeployRequest {
  std::string action = "deploy";  // what the history calls it
  ServiceName service;
  Version version;
  Millis lock_wait{0};
  bool skip_unreachable = false;
  bool dry_run = false;           // ends after the plan: places, pushes and locks nothing
  bool force = false;             // replaces also what is up to date
  bool version_only = false;      // kStalePlan if the inventory changes more than the version
  bool ports_checked = false;     // for this dry run, by whoever plans others beside it
  bool needs_come_first = false;  // for it, too: what it depends on is changed before, by the same
  const Inventory* inventory = nullptr;  // that is rolled out; nullptr: the operation's
  std::string evidence;   // directory for what tells why it failed; empty: none is kept
  bool roll_back = true;  // false: stop where it failed, and leave what was done
  // Instances that go to other hosts. With any, nothing else of the service is touched, and the
  // version must be the one that is deployed.
  std::map<int, HostName> moves;
  // Asked under the lock, before anything is changed; an error ends the deploy with it. Empty:
  // whatever the plan is, it is done.
  std::function<Result<void>(const PlanInput&, const Plan&)> approve;
  // Digest of the spec that the plan started from: the version and this must be what is deployed
  // still, under the lock.
  std::optional<std::string> planned_from;
  bool without_data = false;       // a stateful instance may leave a host that is unreachable
  std::optional<HostLoad> load{};  // for placing new instances; nullopt: as the registry says
};

struct DeployOutcome {
  PlanInput planned;  // what the plan was made from; `manifest` is the inventory's
  Plan plan;
  std::string previous_version;  // empty: first deploy
  std::string unfinished;        // an earlier roll-out that did not end, and whose: "2.0.0 by …"
  std::vector<DependantChange> dependants;  // of a dry run: those that would follow
  int instances = 0;                        // that should run
  int ready = 0;                            // of these, on the wanted version when it ended
  std::vector<InstanceFailure> failures;
  std::vector<HostName> skipped;  // unreachable, left out as allowed, or lost on the way
  Propagation propagation;
  bool unrecorded = false;             // all is done, but the registry was not told: see `error`
  bool interrupted_as_before = false;  // in its first wave, which was put back
  std::vector<std::string> evidence;   // directories that were written
  std::optional<Error> error;          // why it is not what was asked; kRolledBack, kPartial, …
  Millis took{0};
  bool not_begun = false;  // `check` or pre_deploy failed before any instance changed
  std::optional<InstanceFailure> post_deploy{};  // its failure; the rollout stays
  bool secrets_behind = false;                   // of a dry run: a host lacks the current secrets
};

}  // namespace cctl::ops
