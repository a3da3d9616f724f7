// The requests that make, list and restore backups.
#pragma once

#include "shim/backup/restores.h"
#include "shim/control/router.h"

namespace cctl::shim {

// All must outlive the router and its requests.
void addBackupRequests(Router& router, const Parts& parts, Restores& restores, Workers& workers);

// For a request that must not find half-restored data. It ends a restore that is incomplete.
// `handle` may be called later, and its result is then dropped.
KeptRequest afterRestore(const Parts& parts, Restores& restores, const protocol::InstanceRef& ref,
                         const protocol::Caller& caller, const Responder& responder,
                         const std::function<KeptRequest()>& handle);

}  // namespace cctl::shim
