// Writes to `db` as a client would, and checks at every moment that each acknowledged write is
// served, that no instance of `db` runs twice, and that only one host would start a run of `job`.
#pragma once

#include <list>
#include <map>
#include <set>
#include <string>

#include "sim/cluster/cluster.h"
#include "sim/ops/commands.h"

namespace cctl::opsim {

// What the options of a running command give up.
struct Waiver {
  bool hosts = false;            // that are unreachable
  bool data = false;             // on those hosts
  bool host5 = false;            // its inventory lacks that host
  std::set<std::string> lost{};  // unreachable under its lock; it cannot notice their return
};

class DataChecks {
 public:
  explicit DataChecks(Cluster& cluster) : cluster_(cluster) {}

  // `leader` is empty if no master leads.
  void check(const std::string& leader);

  std::list<Waiver> commands;
  // Restored data may be served once for each restore, unless that has reported that it changed
  // nothing.
  void beginRestore() { ++restores_allowed_; }
  void endRestore(const Report& report);
  bool saw_second_copy = false;  // even an exempt one

 private:
  struct LastWrite {
    std::string host;
    std::string rows;
    bool is_given_up = false;
  };

  void noteGivenUp(const std::string& leader);
  void write(const Endpoint& endpoint);
  void checkRunsOnce();

  Cluster& cluster_;
  uint64_t revision_ = 0;  // of `endpoints_`
  std::vector<Endpoint> endpoints_;
  std::map<int, LastWrite> written_;
  int writes_ = 0;
  int restores_allowed_ = 0;
  std::map<std::string, Millis> exempt_;  // hosts, and when the leader could last not act there
};

}  // namespace cctl::opsim
