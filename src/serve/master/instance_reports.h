// Takes what hosts report into the model, and remembers which instances flap.
#pragma once

#include "ops/core/lost_runs.h"
#include "ops/core/snapshot.h"
#include "serve/decide/flap_damper.h"
#include "serve/master/master_context.h"

namespace cctl::serve {

// Thread-safe.
class InstanceReports {
 public:
  explicit InstanceReports(const MasterContext& context) : context_(context) {}

  void take(const HostName& host, protocol::WatchItem item);
  // Samples lack the number of CPUs. It does not wait for the reply.
  void readCpus(const ops::HostConnection& host) const;

  // Null unless the host reports now.
  std::shared_ptr<const HostView> liveReport(const HostName& host) const;
  // The hosts that have or should have instances of the service.
  std::set<HostName> hostsOf(const ServiceName& name, const ServiceView& service) const;
  // With those of them that report now.
  ops::Snapshot snapshotOf(const ServiceName& name, const ServiceView& service) const;
  // Version → spec digest, also from the last reports of hosts that are down.
  std::map<std::string, std::string> specsOf(const ServiceName& service) const;
  // Likewise from all hosts. Empty unless the service is a job.
  ops::JobReports jobReportsOf(const ServiceName& service) const;

 private:
  void noteFlaps(const HostName& host, const protocol::WatchItem& item);
  void readMissedEvents(const HostName& host, uint64_t after, uint64_t up_to) const;
  std::set<HostName> hostsWith(const ServiceName& service) const;

  const MasterContext& context_;
  mutable std::mutex mutex_;
  std::map<ServiceName, std::set<HostName>> hosts_by_service_;
  std::map<Placed, FlapDamper> flaps_;  // of the instances that have failed
};

}  // namespace cctl::serve
