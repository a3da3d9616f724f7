// Runs the reconciler for each service. Every master finds the differences, for its list of
// problems. The leader also repairs them, with backoff.
#pragma once

#include <map>
#include <mutex>
#include <optional>
#include <set>

#include "ops/engine/reconcile.h"
#include "serve/decide/lapse_memory.h"
#include "serve/master/departures.h"
#include "serve/master/deployed_manifests.h"
#include "serve/master/host_monitor.h"
#include "serve/master/instance_reports.h"
#include "serve/master/instance_witnesses.h"
#include "serve/master/keeper_sweep.h"
#include "serve/master/obstacle_record.h"
#include "serve/master/reservations.h"
#include "serve/master/staging_survey.h"

namespace cctl::serve {

// Thread-safe.
class Repairs {
 public:
  using Again = std::optional<Millis>;  // when to come back

  Repairs(const MasterContext& context, HostMonitor& hosts, InstanceReports& reports,
          InstanceWitnesses& witnesses, ObstacleRecord& obstacles)
      : context_(context),
        hosts_(hosts),
        reports_(reports),
        witnesses_(witnesses),
        obstacles_(obstacles),
        manifests_(context) {}

  // The states of endpoints, at once. It waits only for the registry, and needs no lock.
  [[nodiscard]] Result<Again> publishHealth(const ServiceName& name, const ServiceView& service);
  // Whether publishHealth() has anything to do or to wait for. This reads no register.
  bool hasHealthWork(const ServiceName& name, const ServiceView& service);
  // All other differences, soon.
  void consider(const ServiceName& service, Millis delay = Millis(0));
  // Looks for what no host reports: stale locks, stale renderings and unstaged hosts. It does so
  // soon, and from then on at intervals.
  void sweep(Millis delay = Millis(0));

 private:
  // A repair is repeated at growing intervals for as long as the same differences last.
  struct Backoff {
    std::set<std::string> keys;
    Millis not_before{0};
    Millis interval{0};
    Millis waitFor(const std::vector<ops::Drift>& due, Millis now);
    void fail(Millis now, bool only_retries = false);
  };
  // Only the service's own job uses it.
  struct Attempts {
    std::map<std::string, Millis> since;  // of each difference, by its key
    Backoff failover;
    Backoff repair;
    std::set<HostName> failed_on;  // avoided by the next failover
    std::string last_problem;      // is announced only once
    std::string spec_digest;       // to which `tried` refers
    std::set<InstanceId> tried;    // see FailoverSetting
    std::vector<ops::Drift> stale_renderings;
    std::optional<Millis> lacks_spec_since;
    std::set<HostName> failed_staging;  // at their last check
  };
  // What the sweep has found due, for the service's own job.
  struct Due {
    bool has_stale_lock = false;
    size_t inputs = 0;  // a digest of what its instances are rendered from
    int unchanged_sweeps = 0;
    std::optional<size_t> checked;  // the inputs at the last clean check
    Millis not_before{0};
    bool checks_details = false;
  };

  ops::RepairScope scopeOf(std::set<ops::Wrong> kinds) const;
  ops::Snapshot snapshotOf(const ServiceName& name, const ServiceView& service);
  [[nodiscard]] Result<void> readLockInto(ops::Snapshot& snapshot) const;
  void maintain(const ServiceName& name);
  // Null if the service has no spec, or if that cannot be read.
  std::shared_ptr<const Manifest> loadManifest(const ServiceName& name, const ops::Desired& desired,
                                               Attempts& attempts);
  void recordFailures(const std::vector<ops::Drift>& due, const Result<ops::Reconciled>& done,
                      const Attempts& attempts);
  void recordStaging(const ServiceName& name, const std::vector<HostName>& candidates,
                     const ops::Reconciled& staged, Attempts& attempts);
  Again showLasting(const ServiceName& name, const std::vector<ops::Drift>& found,
                    Attempts& attempts);
  Again failOver(const std::shared_ptr<Term>& term, const ops::Snapshot& snapshot,
                 const std::vector<ops::Drift>& found, Attempts& attempts);
  ops::FailoverSetting failoverSetting(const ServiceName& service, const Attempts& attempts);
  void report(const InstanceId& first, const Result<ops::Reconciled>& done, Attempts& attempts);
  Again repair(const std::shared_ptr<Term>& term, const ops::Snapshot& snapshot,
               const std::vector<ops::Drift>& found, Attempts& attempts);
  void repairDetails(const std::shared_ptr<Term>& term, const Manifest& manifest, size_t inputs,
                     Attempts& attempts);
  void findDueChecks();
  void reconfigureDependants(const ServiceName& service, Millis delay);

  const MasterContext& context_;
  HostMonitor& hosts_;
  InstanceReports& reports_;
  InstanceWitnesses& witnesses_;
  ObstacleRecord& obstacles_;
  DeployedManifests manifests_;
  StagingSurvey staging_{context_};  // only the survey's job uses it
  KeeperSweep keepers_{context_};    // likewise
  Reservations reservations_{context_.model};
  Departures departures_{context_};

  std::mutex mutex_;
  std::map<ServiceName, Attempts> attempts_;
  std::map<ServiceName, Due> due_;
  std::map<ServiceName, LapseMemory> lapses_;
  StagingSurvey::Suspects suspects_;
};

}  // namespace cctl::serve
