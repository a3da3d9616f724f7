// The forwarder: the process that carries the connections of all links of a host.
//
// It reads no file and binds no port. The supervisor passes it listening sockets and endpoints, and
// it keeps using the last ones while there is no supervisor.
#pragma once

#include <string>

#include "base/fd.h"
#include "base/result.h"

namespace cctl::shim {

// For any process that forwards connections.
[[nodiscard]] Result<void> dropPrivileges();
size_t connectionLimit();

// Gives up all privileges, and serves until it has neither connections nor a reason to expect any.
// `control` is the listening Unix socket to which supervisors connect, and `for_runners` the one
// for the runners of containers. `digest` is that of this executable.
[[nodiscard]] Result<void> runForwarder(Fd control, Fd for_runners, std::string digest);

}  // namespace cctl::shim
