// The requests of a master: ping, watch, witness and usage.
#pragma once

#include <set>
#include <string>

#include "model/core/endpoint.h"
#include "shim/control/leader_questions.h"
#include "shim/control/router.h"
#include "shim/discovery/names.h"
#include "shim/monitor/usage_sampler.h"
#include "shim/records/series_store.h"

namespace cctl::shim {

class MonitorRequests {
 public:
  // All arguments must outlive it, and it must outlive the requests.
  MonitorRequests(Router& router, const Parts& parts, Names& names, SeriesStore& series);
  MonitorRequests(const MonitorRequests&) = delete;
  MonitorRequests& operator=(const MonitorRequests&) = delete;

  // Reports that the status of an instance may have changed.
  void onStateChange();
  bool isWatched() const { return !streams_.empty(); }
  // As registered. Empty unless a watching master gives turns for restarts.
  std::vector<Endpoint> endpointsForTurns(const std::string& service) const;

 private:
  class Stream;

  const Parts& parts_;
  Names& names_;
  std::set<Stream*> streams_;
  UsageSampler sampler_;
  LeaderQuestions questions_;
};

}  // namespace cctl::shim
