// The one list of the files and directories that are no data: a program can do without them.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace cctl {

// Such as app.log, app.log.1, app.log-20260105.gz, and glog's app.host.user.log.INFO.DATE.PID with
// its link app.INFO. A JVM's crash report ends in .log too.
bool isLog(std::string_view name);

// Whether it is, or lies in, a directory for logs, caches or temporary files.
bool isDispensablePath(const std::string& path);

// A running program creates it beside its data, as a PID file or a journal.
bool isTransientFile(const std::string& name);

// By its own name, whatever its directory: it is transient, a log, a core, or a placeholder as
// .gitkeep.
bool isDispensableFile(const std::string& name, uint64_t size);

// What a console session, a crash or a tool leaves in a working directory, such as .python_history
// or a heap dump. It is no reason to stop an instance first, or to refuse its move. Backups keep
// it.
bool isDebris(const std::string& name, bool is_directory);

// Without those for logs, caches and temporary files.
std::vector<std::string> lastingPaths(std::vector<std::string> shared);

}  // namespace cctl
