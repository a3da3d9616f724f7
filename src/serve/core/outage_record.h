// The register `outages`: the masters' last events about hosts, failovers and services that did not
// serve. No journal has them.
#pragma once

#include "serve/core/cluster_access.h"
#include "serve/core/cluster_summary.h"
#include "serve/core/service_outages.h"

namespace cctl::serve {

struct StoredEvent {
  ClusterEvent event;
  std::string by;  // the master that saw it
};
using StoredEvents = std::vector<StoredEvent>;  // oldest first

inline constexpr size_t kMostStoredEvents = 500;

// Whether the register is the place for it.
bool isOutageEvent(const ClusterEvent& event);
// Adds a master's own events, except those that it or another master has already reported.
StoredEvents mergeOutages(StoredEvents stored, const std::vector<ClusterEvent>& own,
                          const std::string& by);
[[nodiscard]] Result<StoredEvents> readOutages(registry::Registers& registers);
[[nodiscard]] Result<void> recordOutages(registry::Registers& registers,
                                         const std::vector<ClusterEvent>& own,
                                         const std::string& by);

// Stores a master's events while it leads, including those that it saw when nobody led.
class OutageRecorder {
 public:
  // `cluster` must outlive this.
  explicit OutageRecorder(ClusterAccess& cluster);
  // Call it before the master resigns.
  void finish();

 private:
  void turn();

  ClusterAccess& cluster_;
  SummaryCache summaries_;
  ServiceOutages services_;
  uint64_t last_event_ = 0;
  std::vector<ClusterEvent> pending_;
  std::unique_ptr<ops::Ticker> ticker_;
};

}  // namespace cctl::serve
