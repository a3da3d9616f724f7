// The cores and crash reports beside an instance: named, listed and read. crash_files.h collects
// them.
#pragma once

#include <sys/stat.h>

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "protocol/diagnostics.h"
#include "shim/control/control_server.h"
#include "shim/host.h"
#include "shim/os/core_pattern.h"

namespace cctl::shim {

// A process that may have left a core or a crash report.
struct CrashedProcess {
  protocol::InstanceRef ref;
  std::string version;
  int pid = 0;  // 0: any
  int signal = 0;
  WallTime started{};
  WallTime ended{};
  std::set<std::string> working_dirs{};  // that it may have had; none: the data directory of `ref`
  bool is_found_by_listing = false;      // which deletes no older file to make room
  uint64_t start_ticks = 0;              // 0: unknown
  uint64_t core_limit = UINT64_MAX;      // bytes of a copy from a collector; 0: make none
};
// What this generation runs: relative to the release, or absolute.
std::string programOf(const std::string& root, const protocol::GenerationSpec& spec);

// Whether `name` is what `pattern` (its part after the last '/') makes of this process. What cannot
// be known from here (the name of a thread, ids in another namespace) stands for anything.
bool matchesCorePattern(std::string_view pattern, bool uses_pid, const CrashedProcess& process,
                        std::string_view name);

// "core.VERSION.PID.TIME", and back; nothing for another name.
struct CoreName {
  std::string version;
  int pid = 0;
  WallTime at{};
};
std::string coreFileName(const CoreName& name);
std::optional<CoreName> parseCoreFileName(std::string_view name);
// The same for a crash report: "hs_err_pidPID.VERSION.TIME.log".
std::string reportFileName(const CoreName& name);
std::optional<CoreName> parseReportFileName(std::string_view name);
// The file in which shims before 0.9.0 have noted the program of this core.
std::string executableNoteOf(const std::string& core);
// An empty file beside a copy from a collector, so that a deleted copy is not made again.
std::string copyMarkOf(const std::string& core);

// The time of its last write. A name, if it has one of ours, overrides that.
WallTime timeOfKeptFile(const std::optional<CoreName>& name, const struct stat& info);
bool isInLifetime(WallTime at, WallTime started, WallTime ended);

// Refuses links and devices, because the service may write in the directory. `dir` is as for
// openat(2).
[[nodiscard]] Result<Fd> openPlainFile(int dir, const std::string& name, struct stat& info);

// Whether the core of that name may be what this exit left: a pid comes again.
bool isCoreOf(const CoreName& name, const protocol::Event& exit);

// Everything that has a core directory here, of one service or (when empty) of all: what went to
// another host left its cores behind.
std::vector<protocol::InstanceRef> withCoreDirs(const std::string& root,
                                                const std::string& service);

// A regular file of the instance's core directory. kBadInput for a name that leaves it; kNotFound.
[[nodiscard]] Result<Fd> openCore(const std::string& root,
                                  const protocol::CoreReadRequest& request);

// The request `cores`.
std::shared_ptr<Request> beginCores(Host& host, const protocol::CoresRequest& request,
                                    const Responder& responder);

}  // namespace cctl::shim
