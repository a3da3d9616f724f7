// What `data restore` is asked for, what it chooses, and its outcome.
#pragma once

#include "model/plan/plan.h"
#include "ops/commands/moves.h"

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
  InstanceId id{};               // its index may be kWholeReplicaSet, also in `from`
  std::optional<HostName> to{};  // nullopt: its own host, unless that is unreachable
  std::string snapshot{};        // empty: the newest
  std::optional<RepositoryName> from{};
  bool with_version = false;
  // Asked before the lock. An error ends the command.
  std::function<Result<void>(const RestoreChoice&)> confirm{};
};
struct RestoreOutcome : MigrateOutcome {
  RestoreChoice choice{};
  bool is_needless = false;  // see ChangeOptions::only_if_lost
  std::string previous{};    // of a replica set: the snapshot of the data that was replaced
};

}  // namespace cctl::ops
