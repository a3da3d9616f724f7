// `data list`: the data directories on all hosts, and which of them are in use.
#pragma once

#include "ops/core/operation.h"
#include "protocol/data_copy.h"

namespace cctl::ops {

struct DataCopy {
  Placed where;
  std::string path;
  bool is_set_aside = false;
  // Whether the instance runs with this copy, or would return to it. nullopt: that is not recorded.
  std::optional<bool> is_owners{};
  protocol::DataInfo info{};
};

struct DataListing {
  std::vector<DataCopy> copies;  // by instance and host
  HostErrors missed;
};

// Lists the data directories of one service, or of all if `service` is empty. An empty directory is
// listed only on the host that owns a stateful instance's data.
[[nodiscard]] Result<DataListing> listData(Operation& operation, const std::string& service);

}  // namespace cctl::ops
