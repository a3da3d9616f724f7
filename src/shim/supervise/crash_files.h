// Collects the files that a crash leaves: the kernel's core, and a JVM's crash report (hs_err).
// Each is moved to ROOT/services/S/instances/I/core/, where a new crash deletes the oldest of its
// kind.
//
// The service controls the places that are searched, and may share them with other services. So a
// file must be a plain one, and must fit the process's PID and lifetime. In a working directory, it
// must also belong to the service's user.
#pragma once

#include <string>
#include <vector>

#include "shim/launch/plan.h"
#include "shim/supervise/cores.h"

namespace cctl::shim {

constexpr size_t kMaxCores = 5;  // of one instance, and as many crash reports

// The owner of its core directory.
std::optional<uid_t> uidOfInstance(const std::string& root, const protocol::InstanceRef& ref);

// Keeps the newest kMaxCores cores, or crash reports, of a core directory.
void removeOldCrashFiles(const std::string& dir, bool are_reports);

// Deletes the oldest cores of all services until the disk has its reserve, and `room` for the next
// core. The newest of each service goes only if the disk is nearly full even then.
void removeCoresForRoom(const std::string& root, uint64_t room = 0);

// The directory in which the generation's processes start.
std::string startDirOf(const std::string& root, const protocol::GenerationSpec& spec);

// Why the kernel could not write a core of this launch. Empty if it could, or if that is unknown.
std::string whyNoCore(const CorePattern& pattern, const Launch& launch);

// Each returns the file's new path, or nothing if there is no such file. A file on another file
// system is copied: by a child process if there is a `loop`, and it appears once it is whole. If
// there is no room for the copy, the file stays, and its path is returned.
std::string collectCore(const std::string& root, const CorePattern& pattern,
                        const CrashedProcess& process, EventLoop* loop = nullptr);
std::string collectCrashReport(const std::string& root, const CrashedProcess& process,
                               EventLoop* loop = nullptr);

// Collects the files of the service's child processes, whose exits the shim does not see.
void collectCoresOfWorkers(const Host& host, const protocol::InstanceRef& ref);

}  // namespace cctl::shim
