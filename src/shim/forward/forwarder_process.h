// Starts forwarders, and finds those that an earlier supervisor started.
//
// Each listens on an abstract Unix socket whose name begins with a prefix of its ROOT. That needs
// no file, so it works on a read-only disk and after the shim's state was lost.
#pragma once

#include <string>
#include <vector>

#include "shim/os/spawn.h"

namespace cctl::shim {

struct StartedForwarder {
  Spawned process;
  Fd connection;
};

// `digest` is that of this executable, which the forwarder runs.
[[nodiscard]] Result<StartedForwarder> startForwarder(const std::string& root,
                                                      const std::string& digest);

// A connection to each forwarder that this user has started for `root`.
std::vector<Fd> connectToForwarders(const std::string& root);

// Listens for the runners of containers. They have a socket of their own, which a retired forwarder
// closes.
[[nodiscard]] Result<Fd> listenForRunners(const std::string& root);
// Connects to that socket. The result is invalid if no forwarder listens there.
Fd connectAsRunner(const std::string& root);

}  // namespace cctl::shim
