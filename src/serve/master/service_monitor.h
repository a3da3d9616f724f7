// Follows the registers of each service, and hands each reading to the reconciler.
#pragma once

#include "serve/master/host_monitor.h"
#include "serve/master/instance_reports.h"
#include "serve/master/repairs.h"

namespace cctl::serve {

// Thread-safe.
class ServiceMonitor {
 public:
  ServiceMonitor(const MasterContext& context, Repairs& repairs)
      : context_(context), repairs_(repairs) {}

  void revisit(const ServiceName& service, Millis delay);
  // Reads all services soon, and from then on at long intervals.
  void refresh();
  bool hasReadAll() const { return has_read_all_; }

 private:
  void visitIn(const ServiceName& service, Millis delay);
  void visit(const ServiceName& service);
  // Returns when to visit the service again.
  [[nodiscard]] Result<std::optional<Millis>> readAndCommit(const ServiceName& service);
  void record(const ServiceName& name, ServiceView service);
  void readAllOrRetry();
  [[nodiscard]] Result<void> readAll();
  bool needsVisit(const ServiceName& name, const ServiceView& service);

  const MasterContext& context_;
  Repairs& repairs_;
  std::mutex recording_;
  std::atomic<bool> has_read_all_{false};
};

}  // namespace cctl::serve
