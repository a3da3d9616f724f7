// Finds the times in which no instance of a service serves, for the timeline. Pure.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "serve/core/cluster_summary.h"

namespace cctl::serve {

class ServiceOutages {
 public:
  // The new events "service-down" and "service-up". Each has the time of the change itself, which
  // is earlier: a gap of a moment is no outage, and a crash loop is only one.
  std::vector<ClusterEvent> follow(const ClusterSummary& summary, WallTime now);

 private:
  struct Known {
    bool has_served = false;  // since this master started
    std::optional<WallTime> down_since{};
    bool is_reported = false;
    std::optional<WallTime> up_since{};  // within a reported outage
  };
  static std::optional<ClusterEvent> followDown(Known& known, WallTime now);
  static std::optional<ClusterEvent> followUp(Known& known, bool is_stable, WallTime now);

  std::map<ServiceName, Known> known_;
};

}  // namespace cctl::serve
