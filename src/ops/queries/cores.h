// Core files of hosts: which there are, and bringing one here with the program that made it.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "ops/core/operation.h"
#include "protocol/diagnostics.h"

namespace cctl::ops {

// Of one service, or of all when empty; newest first. Crash reports are among them.
[[nodiscard]] Result<std::vector<protocol::Core>> listCores(HostConnection& host,
                                                            const std::string& service,
                                                            const CancelToken* cancel);

// A way to look at the core: what gdb(1) is given.
struct FetchedCore {
  std::string core;     // where it is by now
  std::string program;  // the exact file that ran, or a path of the host's own; may be empty
  std::string lib_dir;  // the release's libraries; empty when it has none
  std::vector<std::string> library_path;  // the directories of those that the core lists
  std::string sysroot;                    // empty unless two libraries have the same file name
  std::string debug_dir;                  // of the separate debug files; empty when there are none
  std::string trouble;                    // why `program` is not the exact file; empty when it is
};

// Brings the core into `directory` (made when missing) under its own name, and beside it, in
// SERVICE-VERSION/, its program and the libraries of the release that ran: from the local store, or
// from the host where that lacks it. Files appear under their names when they are whole. That the
// program cannot be had is `trouble`, not an error: the core is worth having without.
[[nodiscard]] Result<FetchedCore> fetchCore(Operation& operation, HostConnection& host,
                                            const protocol::Core& core,
                                            const std::string& directory);

// Brings a crash report into `directory`, under the name that the JVM gave it. Returns its path.
[[nodiscard]] Result<std::string> fetchCrashReport(Operation& operation, HostConnection& host,
                                                   const protocol::Core& report,
                                                   const std::string& directory);

}  // namespace cctl::ops
