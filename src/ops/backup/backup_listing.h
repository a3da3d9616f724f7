// `data list`: the last backup and the snapshots of each instance that is deployed with `backup`.
#pragma once

#include "model/place/placement.h"
#include "ops/core/operation.h"
#include "protocol/backups.h"

namespace cctl::ops {

struct InstanceBackups {
  Placed where;
  std::optional<protocol::BackupStatus> status{};  // nullopt: its host has not reported it
  Result<BackupSnapshots> snapshots{};
  std::string origin{};  // this cluster's ID in snapshots (backup_origin.h); may be empty
};

// Lists the backups of one service, or of all if `service` is empty. If an instance's host is
// unreachable, another host reads its repository.
[[nodiscard]] Result<std::vector<InstanceBackups>> listBackups(Operation& operation,
                                                               const std::string& service);

}  // namespace cctl::ops
