// Checks the target of each rollback against a list of changes of its own.
#pragma once

#include "sim/cluster/requests.h"

namespace cctl::opsim {

class ChangeList {
 public:
  explicit ChangeList(Cluster& cluster);
  void end(const OpenRequest& request, const Outcome& outcome);

 private:
  struct Entry {
    std::string state;  // the parts of a spec that a rollback restores
    bool is_good = true;
    bool is_last_word = true;  // no command for the service has failed since
  };

  Cluster& cluster_;
  std::map<std::string, std::vector<Entry>> entries_;  // by service, oldest first
};

}  // namespace cctl::opsim
