// The steps that check, repair and try the backups of an instance. Blocks.
#pragma once

#include "shim/backup/process.h"
#include "shim/backup/scratch_dir.h"
#include "shim/supervise/backup_tools.h"

namespace cctl::shim {

// For a step with isProof(). kCorrupt if the repository answers, but its content is damaged.
[[nodiscard]] Result<BackupFindings> performProofStep(const Host& host,
                                                      const protocol::GenerationSpec& spec,
                                                      const BackupStep& step,
                                                      const ScratchDir& scratch,
                                                      const ByteCounter& counter);

}  // namespace cctl::shim
