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

}  // namespace cctl::shim
