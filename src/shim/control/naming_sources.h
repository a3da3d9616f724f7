// Gives the naming socket what the supervisor and the links know.
#pragma once

#include "shim/discovery/naming_server.h"
#include "shim/links/primaries.h"
#include "shim/supervise/supervisor.h"

namespace cctl::shim {

// `primaries` and `supervisor` must outlive `naming`.
void connectNamingSources(NamingServer& naming, Primaries& primaries, Supervisor& supervisor);

}  // namespace cctl::shim
