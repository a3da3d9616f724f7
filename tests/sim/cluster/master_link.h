// A master's session with a fake shim. Unlike a command's, it also carries heartbeats, the watch
// and requests that nobody waits for.
#pragma once

#include "serve/sessions/dialer.h"
#include "sim/cluster/cluster.h"

namespace cctl::opsim {

std::unique_ptr<serve::Dialer> makeFakeDialer(Cluster& cluster, const std::string& master,
                                              const Party& party);

}  // namespace cctl::opsim
