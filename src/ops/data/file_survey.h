// Asks the hosts about the files of instances, for the guards of one service's data.
#pragma once

#include "model/config/lasting_files.h"
#include "ops/core/operation.h"
#include "protocol/data_copy.h"

namespace cctl::ops {

class FileSurvey {
 public:
  explicit FileSurvey(Operation& operation) : operation_(operation) {}

  // Asks the instance's host about its files. The result is empty if that fails; see failures().
  protocol::DataInfo inspect(const Placed& where, const protocol::DataInfoRequest& request);
  // One file of each path, for each instance that has any, such as "uploads/1.png on host1". Logs
  // and caches do not count.
  std::string nameFiles(const Placement& instances, const std::vector<std::string>& paths);
  // For an upgrade or a move: the same for one instance, without debris such as a heap dump.
  std::string nameFilesAtRisk(const Placed& where, const std::vector<std::string>& paths,
                              const std::vector<std::string>& skipped = {});
  // Those in the whole data directory, except these paths.
  std::string nameFilesBeside(const Placed& where, const std::vector<std::string>& skipped) {
    return nameFilesAtRisk(where, {"."}, skipped);
  }

  const std::map<Placed, Error>& failures() const { return failures_; }

 private:
  Operation& operation_;
  std::map<Placed, Error> failures_;
};

}  // namespace cctl::ops
