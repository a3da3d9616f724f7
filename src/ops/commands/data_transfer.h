// `data export` and `data import`: the data directory of an instance as a tar archive.
#pragma once

#include "ops/change/request.h"
#include "protocol/data_copy.h"

namespace cctl::ops {

struct DataRequest : ChangeOptions {
  InstanceId id{};
  int fd = -1;           // of the archive
  bool live = false;     // an export that neither locks nor stops the instance
  std::string volume{};  // an import replaces only this one
  bool if_new = false;   // an import replaces no files, and leaves a deployed instance alone
  // Asks the operator, before the lock is taken. An error ends the command.
  std::function<Result<void>(const HostName& host, bool stops)> confirm{};
};

struct DataOutcome : ChangeOutcome {
  HostName host{};
  bool stops = false;  // the instance is stopped meanwhile, and started again
  protocol::DataSummary summary{};
  std::string set_aside{};  // where an import has put the previous data
  std::string skipped{};    // why `if_new` has imported nothing
};

// An error means that no data was changed, and that the archive of an export is incomplete. The
// outcome has an error if only the start afterwards has failed.
[[nodiscard]] Result<DataOutcome> exportData(Operation& operation, const DataRequest& request);
[[nodiscard]] Result<DataOutcome> importData(Operation& operation, const DataRequest& request);

}  // namespace cctl::ops
