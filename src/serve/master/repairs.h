// The leader's operations: failover, recovery after interrupted commands and returning hosts, and
// the reconfiguration of dependent services. Each service is repaired independently.
#pragma once

#include "ops/commands/failover.h"
#include "serve/master/deployed_manifests.h"
#include "serve/master/host_monitor.h"
#include "serve/master/instance_reports.h"

namespace cctl::serve {

// Thread-safe.
class Repairs {
 public:
  Repairs(const MasterContext& context, HostMonitor& hosts, InstanceReports& reports)
      : context_(context), hosts_(hosts), reports_(reports), manifests_(context) {}

  // Looks at the model's picture of the service soon, and repairs it if necessary.
  void consider(const ServiceName& service, Millis delay = Millis(0));
  void reconfigureDependants(const ServiceName& service, Millis delay);
  // For dependent services that missed a change, while their host or the leader was away.
  void reconfigureStale();
  // Looks for stale locks soon, and from then on at intervals.
  void watchLocks(Millis delay = Millis(0));

 private:
  // A repair that did not help is repeated at growing intervals.
  struct Backoff {
    Millis not_before{0};
    Millis interval{0};
    void fail(Millis now);
  };
  // Only the service's own job uses it, except for the flag.
  struct Progress {
    Backoff failover;
    Backoff recovery;
    std::set<HostName> failed_on;  // avoided by the next failover, if there are other hosts
    std::string last_problem;      // is announced only once
    std::optional<Millis> drifts_since;
    std::atomic<bool> has_stale_lock{false};
  };
  using Again = std::optional<Millis>;

  Progress& progressOf(const ServiceName& service);
  void maintain(const ServiceName& name);
  Again failOverIfDue(const std::shared_ptr<Term>& term, const Manifest& manifest,
                      const ServiceView& service);
  [[nodiscard]] Result<ops::FailoverOutcome> failOver(const std::shared_ptr<Term>& term,
                                                      const ServiceName& service,
                                                      std::set<HostName> lost);
  void reserve(const std::vector<Move>& moves, int each);
  void report(const ServiceName& service, const InstanceId& first,
              const Result<ops::FailoverOutcome>& outcome);
  Again recoverIfNeeded(const std::shared_ptr<Term>& term, const ServiceName& name,
                        const ServiceView& service);
  [[nodiscard]] Result<void> recover(const std::shared_ptr<Term>& term,
                                     const ops::Snapshot& snapshot, bool is_interrupted);

  const MasterContext& context_;
  HostMonitor& hosts_;
  InstanceReports& reports_;
  DeployedManifests manifests_;
  std::mutex mutex_;
  std::map<ServiceName, Progress> progress_;
  std::map<HostName, int> reserved_;  // replacements that are starting
};

}  // namespace cctl::serve
