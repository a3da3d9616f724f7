// The result of `observe`: all that `decide` knows of the cluster.
#pragma once

#include "ops/change/other_commit.h"
#include "ops/change/storage_edits.h"
#include "ops/change/wanted.h"
#include "ops/checkout/checkout.h"
#include "ops/engine/port_holders.h"
#include "ops/ingress/ingress_record.h"
#include "ops/plan/handovers.h"
#include "ops/secrets/value_keepers.h"
#include "ops/serving_checks/view_checks.h"
#include "ops/state/hook_record.h"
#include "ops/state/lock.h"

namespace cctl::ops {

struct SeenPlacement {
  Intent intent{};
  Placement before{};                            // where the instances are, or else their data
  std::vector<const HostConnection*> targets{};  // that are to have an instance
  std::vector<const HostConnection*> hosts{};    // and those that have one
};

struct ReplicaSetLinks {
  // The clients of a replica set whose links name no instance.
  std::set<ServiceName> following{};
  std::set<ServiceName> pinned{};      // they were deployed before it had `primary`
  std::set<ServiceName> unprepared{};  // its own targets that do not run with their `primary` yet
};

// Who else uses the data of a service.
struct SeenSharing {
  // An instance that mounts, by its path, data that the plan takes from its host.
  struct Mounter {
    Placed where;
    InstanceId owner;
    std::string root;
    std::string lines;  // that would make it a guest
  };
  std::vector<Mounter> mounters{};
  std::vector<ServiceName> guests{};       // that the plan stops
  std::vector<InstanceId> running_jobs{};  // among them
  Result<void> guests_fit{};               // on the host that the plan moves their owner to
  std::string own_files{};                 // of a service that becomes a guest
  bool gets_separate_files = false;        // for the first time, in several instances of a route
};

// One service's plan, and the answers of the hosts and registers that its checks need. Most
// questions depend on the plan. A Result is the answer of a trial, and an empty field means that
// there is nothing to report, or that the question does not apply to this command.
struct SeenPlan {
  Planned planned{};     // the intent, the snapshot and the steps
  ValueSurvey values{};  // how the secrets and variables compare with those that the hosts keep
  std::string advice{};  // for the user, on dependencies that are not deployed

  // Whether the rest of the cluster can take the plan.
  TakenPorts taken_ports{};  // fixed ports of new instances that are in use
  std::map<InstanceId, std::string> dead_addresses{};  // where a new `advertise` does not answer
  Result<void> dependents_render{};     // dependent services render without the dropped ports
  Result<void> proxies_fit{};           // the proxies' shims and HAProxy support the routes
  Result<void> chains_stay{};           // no certificate of `route.tls` loses its chain
  ReplicaSetLinks replica_set_links{};  // how links follow a primary
  std::set<HostName> unlisted_hosts{};  // they have left the inventory, and may run an instance

  // How the checkout and the release compare with what was deployed. See origin.h.
  HookRecord hooks{};                                // the deploy hooks that have run, or are due
  Result<std::vector<std::string>> other_changes{};  // what changes besides a named version
  ChangesOfOthers undone{};                          // colleagues' changes that the checkout lacks
  std::optional<OtherCommit> other_commit{};         // set if its settings belong to other code
  bool restores_secret = false;         // a secret returns to a value that was replaced
  std::string newcomers_secrets{};      // a warning if a person's first deploy replaces secrets
  bool is_older_release = false;        // the named version is older than the running one
  std::string former_repository{};      // of the deployed image, if the manifest now names another
  BundledValues foreign_values{};       // built into the release, and different in the manifest
  ProcfileDigests deployed_procfile{};  // the Procfile's lines in the running version

  // What would happen to lasting files.
  std::vector<PlannedCopy> copies{};  // both ends of each copy of a data directory
  // At the first deploy of a service that keeps data: those with data that have left the inventory,
  // and whether this one takes its place.
  std::map<ServiceName, bool> possible_former_names{};
  std::string split_files{};  // files that a second instance behind the route would lack
  std::map<InstanceId, std::string> leaving_files{};  // lasting files that a move would not copy
  StorageEdits storage_edits{};           // edits of the manifest that would hide or drop files
  SeenSharing sharing{};                  // who else uses the data
  std::map<Placed, Error> uninspected{};  // instances whose files a guard needs, and could not see
};

// Under the lock, `carry out` finds these out as it acts.
struct SeenPreview {
  Result<void> data_present{};
  Result<void> views_follow{};
  Result<void> enough_serve{};
  std::vector<DependantChange> dependants{};
  Downtime downtime{};
  std::map<ServiceName, uint64_t> needs{};  // the revision of each dependency's endpoints
};

// Only for a service that the command is about to change.
struct SeenReadiness {
  Result<void> digest_agrees{};
  Result<void> hosts_fit{};
};

struct SeenService {
  std::optional<LockState> lock{};  // only in a preview
  bool is_lock_stale = false;
  std::vector<std::string> busy_routes{};  // only in a preview: those that nobody takes over
  std::optional<SeenPlacement> placement{};
  std::optional<SeenPlan> plan{};
  std::optional<SeenPreview> preview{};
  std::optional<SeenReadiness> readiness{};
};

// Empty before any host is contacted.
struct Seen {
  std::map<ServiceName, SeenService> services{};
  // Of those services, their applications and dependencies, the other ends of their local links,
  // and the masters.
  std::map<ServiceName, Desired> desired{};
  IngressRecord ingress{};
  Identity identity{};
  WallTime now{};
  bool in_master = false;
};

}  // namespace cctl::ops
