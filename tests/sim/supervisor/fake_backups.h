// A restic that is slow, fails or hangs, and that knows whether the files changed while it read
// them.
#pragma once

#include "shim/os/event_loop.h"
#include "shim/supervise/backup_tools.h"
#include "sim/supervisor/machine.h"

namespace cctl::shim::sim {

protocol::BackupSpec randomBackup(Machine& machine);

std::unique_ptr<BackupTools> makeFakeBackupTools(Machine& machine, EventLoop& loop);

// Once the faults have ended.
void checkBackups(const Machine& machine, const protocol::InstanceStatus& status);

}  // namespace cctl::shim::sim
