// When a repository is checked or a snapshot verified, and what is recorded of that. Pure.
#pragma once

#include "base/result.h"
#include "protocol/backup_state.h"

namespace cctl::shim {

// WallTime::max() means never.
WallTime nextCheck(const protocol::BackupSpec& spec, const protocol::BackupRecord& record);
WallTime nextVerify(const protocol::BackupSpec& spec, const protocol::BackupRecord& record);

// In case the supervisor does not see its end.
void noteProofBegun(protocol::BackupProof& proof, WallTime now);
// `result` has the ID of the restored snapshot, if any. kCorrupt means damage.
void noteProofEnded(protocol::BackupProof& proof, const Result<std::string>& result, WallTime now);

// Fails if the data was plainly not empty when this empty snapshot was made. `empty_space` is what
// an instance without data takes on the disk.
[[nodiscard]] Result<void> checkMayBeEmpty(const BackupSnapshot& snapshot, uint64_t empty_space);
// An empty snapshot ends a failure, but is no success.
void noteEmptySnapshot(protocol::BackupProof& proof, const std::string& snapshot, WallTime now);

}  // namespace cctl::shim
