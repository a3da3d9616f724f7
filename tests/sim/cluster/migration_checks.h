// Checks that a deploy of `db` repeats a migration that a restore has undone. The only snapshot is
// from version 1.
#pragma once

#include "requests.h"

namespace cctl::opsim {

class MigrationChecks {
 public:
  explicit MigrationChecks(Cluster& cluster) : cluster_(cluster) {}

  void end(const OpenRequest& request, const Outcome& outcome);

 private:
  std::set<std::string> runsOf(const std::string& version) const;

  Cluster& cluster_;
  std::string upgraded_to_;
  // The runs of its hook before the restore that has undone it.
  std::optional<std::set<std::string>> undone_runs_;
};

}  // namespace cctl::opsim
