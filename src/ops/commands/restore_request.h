// What `data restore` is asked for, and what it chooses.
#pragma once

#include "model/plan/plan.h"
#include "ops/commands/request.h"

namespace cctl::ops {

struct RepositoryName {
  std::string cluster;
  InstanceId instance;
};
struct RestoreChoice {
  Move move{};
  BackupSnapshot snapshot{};
  bool abandons_host = false;  // `move.from` is unreachable
  bool rolls_back = false;     // to the version of the snapshot
};
struct RestoreDataRequest : ChangeOptions {
  InstanceId id{};               // its index may be kWholeGroup, also in `from`
  std::optional<HostName> to{};  // nullopt: its own host, unless that is unreachable
  std::string snapshot{};        // empty: the newest
  std::optional<RepositoryName> from{};
  bool with_version = false;
  // Asked before the lock. An error ends the command.
  std::function<Result<void>(const RestoreChoice&)> confirm{};
};

}  // namespace cctl::ops
