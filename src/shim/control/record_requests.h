// The requests for the host's records, and for the logs of former instances.
#pragma once

#include "protocol/logs.h"
#include "shim/control/router.h"
#include "shim/links/links.h"
#include "shim/records/records.h"

namespace cctl::shim {

// Also has the direct peers and open links sampled. All arguments must outlive the router.
void addRecordRequests(Router& router, const Parts& parts, Records& records, Links& links);

// Null if the host has no such log, or cannot mask it as the request asks.
std::shared_ptr<LogFile> openFormerLog(const Host& host, const protocol::LogsRequest& request);
// The logs of a service's former instances keep their secrets only while the host stores that
// service's secrets anyway. Call it after either may have changed.
void dropSecretsOfFormerLogs(const Parts& parts, const std::string& service);

}  // namespace cctl::shim
