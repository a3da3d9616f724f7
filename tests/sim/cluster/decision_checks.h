// Checks that deploying code undoes nobody's decision about `web`: a pipeline keeps a rollback and
// a retire, and a colleague with outdated secrets keeps a rotation.
#pragma once

#include "requests.h"

namespace cctl::opsim {

class DecisionChecks {
 public:
  explicit DecisionChecks(Cluster& cluster) : cluster_(cluster) {}

  void end(const OpenRequest& request, const Outcome& outcome);

 private:
  // Empty unless all instances that answer agree.
  std::string valueOf(const char* variable) const;

  Cluster& cluster_;
  // Each is empty while a failed or overlapping command leaves it unknown.
  std::string token_;
  std::string setting_;  // since a rollback has changed it
  std::string last_setting_ = "value0";
  bool is_retired_ = false;
};

}  // namespace cctl::opsim
