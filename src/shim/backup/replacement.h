// Replaces the contents of an instance's data directory or volumes, in a way that can be undone
// after a power cut at any point. The directories themselves stay, because disks may be mounted
// there.
#pragma once

#include <functional>
#include "protocol/backups.h"
#include "shim/backup/dump_scope.h"

namespace cctl::shim {

bool isRestoreIncomplete(const std::string& root, const protocol::InstanceRef& ref);

// Only writes the mark. The volume "" is the data directory.
[[nodiscard]] Result<void> beginReplacement(const std::string& root,
                                            const protocol::RestoreRequest& request,
                                            const std::vector<std::string>& volumes, WallTime now);
// Makes a completed one incomplete again, if it was made under this token.
[[nodiscard]] Result<void> reopenReplacement(const std::string& root,
                                             const protocol::InstanceRef& ref, uint64_t token);

// The following block, and no process of the instance may run meanwhile.

// Creates `target`/data/`volume`.
using FetchVolume =
    std::function<Result<void>(const std::string& volume, const std::string& target)>;
// Sets the present contents aside. Without `fetch`, the directories stay empty.
[[nodiscard]] Result<void> replaceContents(const std::string& root,
                                           const protocol::InstanceRef& ref,
                                           const FetchVolume& fetch);
// After a load: brings back those of the previous files that are known not to be the dump's.
[[nodiscard]] Result<void> supplementDump(const std::string& root, const protocol::InstanceRef& ref,
                                          const DumpScope& scope);
[[nodiscard]] Result<protocol::RestoreReply> completeReplacement(const std::string& root,
                                                                 const protocol::InstanceRef& ref,
                                                                 protocol::BackupRecord backup);
// Brings back the previous contents and their storage record. It can be repeated.
[[nodiscard]] Result<void> undoReplacement(const std::string& root,
                                           const protocol::InstanceRef& ref);

}  // namespace cctl::shim
