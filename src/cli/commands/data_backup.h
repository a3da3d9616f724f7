// data backup, data verify, data restore, and their part of data list
#pragma once

#include "cli/command.h"
#include "ops/backup/backup_listing.h"

namespace cctl::cli {

Run defineDataBackup(CLI::App& app);
Run defineDataVerify(CLI::App& app);
Run defineDataRestore(CLI::App& app);

Json backupsJson(const std::vector<ops::InstanceBackups>& all);
// Empty if nothing has backups.
std::string backupsText(const std::vector<ops::InstanceBackups>& all, bool with_snapshots,
                        const Painter& painter);

}  // namespace cctl::cli
