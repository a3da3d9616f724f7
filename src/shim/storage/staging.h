// Receives a copy of a data directory beside its final place, and then moves it there.
//
// A copy is staged as `data` in a private directory named paths::incomingDataDir() + "-TAG". The
// tag is random while the copy is written, and the copy's digest once it is synced and read back.
#pragma once

#include <string>

#include "protocol/data_copy.h"

namespace cctl::shim {

// The data directory, or one volume.
struct CopyTarget {
  std::string dir;
  // It is on another mount than the instance's directory, so a copy is staged inside it. No process
  // of the instance may run meanwhile.
  bool in_place = false;
  std::string staging_prefix{};
};
[[nodiscard]] Result<CopyTarget> copyTargetOf(const std::string& root,
                                              const protocol::InstanceRef& instance,
                                              const std::string& volume);

// Unpacks the archive in `in`, after removing the instance's earlier staged copies. A failure
// leaves nothing behind. Blocks on the disk.
[[nodiscard]] Result<protocol::DataSummary> stageData(const std::string& root,
                                                      const protocol::DataWriteRequest& request,
                                                      int in);

// Sets `free`, `in_place` and `irreplaceable` in the reply.
void addRoomForCopy(const std::string& root, const protocol::InstanceRef& instance,
                    const CopyTarget& to, protocol::DataInfo& info);

// Puts a staged copy in place. It only renames, or begins a swap. The caller then finishes that,
// and syncs the directories.
[[nodiscard]] Result<protocol::DataCommitReply> commitData(
    const std::string& root, const protocol::DataCommitRequest& request, const CopyTarget& to,
    WallTime now);

}  // namespace cctl::shim
