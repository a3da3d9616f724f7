// One warning for each unreachable host, however many steps of a command miss it.
#pragma once

#include "ops/core/operation.h"

namespace cctl::ops {

// Warns with the first `effect` on a host. Later ones are steps, which only --verbose shows.
void warnOfUnreachable(const Operation& operation, const HostName& host, const std::string& effect);
// The same if `error` says that the host is unreachable, and otherwise a warning of its own.
void warnOfHost(const Operation& operation, const HostName& host, const Error& error,
                const std::string& effect);

}  // namespace cctl::ops
