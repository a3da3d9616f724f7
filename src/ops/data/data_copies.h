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

// Of one service, or of all if `service` is empty. Empty directories are listed only for the owner
// of a stateful instance.
[[nodiscard]] Result<DataListing> listData(Operation& operation, const std::string& service);

}  // namespace cctl::ops
