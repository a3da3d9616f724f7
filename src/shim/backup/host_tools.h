// The steps of a backup on a real host. Each runs in a worker.
#pragma once

#include "shim/backup/restic.h"
#include "shim/supervise/backup_tools.h"

namespace cctl::shim {

struct Host;

// `host` must outlive the result.
std::unique_ptr<BackupTools> makeBackupTools(Host& host);

[[nodiscard]] Result<InsideCommand> planInsideCommand(const Host& host,
                                                      const protocol::GenerationSpec& spec,
                                                      const std::vector<std::string>& argv,
                                                      int main_pid);

}  // namespace cctl::shim
