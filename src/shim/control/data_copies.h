// Finds the data directories on this host, and the earlier ones that were set aside.
#pragma once

#include <string>

#include "protocol/data_copy.h"

namespace cctl::shim {

// Of one service, or of all.
protocol::DataList listDataCopies(const std::string& root, const std::string& service);

// Blocks on the disk.
[[nodiscard]] Result<protocol::DataInfo> inspectDataCopy(const std::string& root,
                                                         const protocol::DataInfoRequest& request);

}  // namespace cctl::shim
