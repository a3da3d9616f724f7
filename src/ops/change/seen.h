// The result of `observe`: all that `decide` knows of the cluster.
#pragma once

#include "ops/change/other_commit.h"
#include "ops/change/storage_edits.h"
#include "ops/change/wanted.h"
#include "ops/core/checkout.h"
#include "ops/core/value_keepers.h"
#include "ops/engine/port_holders.h"
#include "ops/engine/view_checks.h"
#include "ops/ingress/ingress_record.h"
#include "ops/plan/handovers.h"
#include "ops/state/hook_record.h"
#include "ops/state/lock.h"

namespace cctl::ops {

struct SeenPlacement {
  Intent intent{};
  Placement before{};                            // where the instances are, or else their data
  std::optional<HostLoad> load{};                // that new instances were placed by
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

// Most of these questions depend on the plan. A Result is the answer of a trial on the hosts.
struct SeenPlan {
  Planned planned{};
  HookRecord hooks{};
  ValueSurvey values{};
  std::vector<PlannedCopy> copies{};
  TakenPorts taken_ports{};
  Result<void> dependents_render{};  // without the ports that the plan drops
  Result<void> proxies_fit{};
  Result<void> chains_stay{};
  Result<std::vector<std::string>> other_changes{};  // besides a named version
  ChangesOfOthers undone{};                          // by those changes
  std::string former_repository{};  // of the deployed image, if the manifest now names another
  bool restores_secret = false;     // to a value that somebody else has replaced
  std::optional<OtherCommit> other_commit{};  // whose settings the checkout has
  std::string newcomers_secrets{};
  BundledValues foreign_values{};
  bool is_older_release = false;
  ProcfileDigests deployed_procfile{};
  // At the first deploy of a service that keeps data: those with data that have left the inventory,
  // and whether this one takes its place.
  std::map<ServiceName, bool> possible_former_names{};
  std::string split_files{};
  std::map<InstanceId, std::string> leaving_files{};
  std::map<Placed, Error> uninspected{};  // instances whose files a guard needs to know
  StorageEdits storage_edits{};
  SeenSharing sharing{};
  std::set<HostName> unlisted_hosts{};
  std::string advice{};  // on dependencies that are not deployed
  ReplicaSetLinks replica_set_links{};
};

// Under the lock, `carry out` finds these out as it acts.
struct SeenPreview {
  Result<void> data_present{};
  Result<void> views_follow{};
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
