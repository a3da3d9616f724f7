// The request `log-files`: reads, searches and follows a program's own log files.
#pragma once

#include "protocol/log_files.h"
#include "shim/control/router.h"

namespace cctl::shim {

KeptRequest onLogFiles(const Parts& parts, const protocol::LogFilesRequest& request,
                       const Responder& responder);

}  // namespace cctl::shim
