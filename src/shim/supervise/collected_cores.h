// Copies the core of an instance from the store of systemd-coredump or apport into the instance's
// core directory. The collector's file stays where it is.
#pragma once

#include "shim/supervise/cores.h"

namespace cctl::shim {

// Starts a worker process that makes the copy, which appears once it is whole. The worker waits for
// a collector that is still writing, and for another worker with the same core. Returns its PID, or
// -1 if there is nothing to copy. The caller must reap it.
int startCopyFromCollector(const std::string& root, const CorePattern& pattern,
                           const CrashedProcess& process);

}  // namespace cctl::shim
