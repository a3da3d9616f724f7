// Finds the data directories on this host, and the earlier ones that were set aside.
#pragma once

#include <string>

#include "protocol/data_copy.h"

namespace cctl::shim {

// Lists the data directories of one service, or of all if `service` is empty, and inspects the
// small ones for up to a second. It blocks on the disk.
protocol::DataList listDataCopies(const std::string& root, const std::string& service);

// Reports the size and the files of a data directory. It blocks on the disk.
[[nodiscard]] Result<protocol::DataInfo> inspectDataCopy(const std::string& root,
                                                         const protocol::DataInfoRequest& request);

}  // namespace cctl::shim
