// Moves the registry between the built-in engine and etcd (docs/etcd.md). The source is sealed
// before the copy begins and the target opens after it ends, so at most one accepts writes. Each
// step can be repeated, so running a migration again resumes it.
#pragma once

#include <functional>
#include <string>

#include "ops/etcd/etcd_client.h"
#include "registry/quorum_registers.h"

namespace cctl::ops {

struct RegistryMigration {
  EtcdOptions etcd;
  registry::AcceptorLinks& links;
  registry::QuorumOptions hosts;
  // Called with a description before each step. An error stops the migration there.
  std::function<Result<void>(const std::string& step)> before_step;
  // Called once, after the checks and before the first change. An error stops the migration.
  std::function<Result<void>(const std::string& question)> confirm;
  bool dry_run = false;  // stop after the checks
};

struct RegistryMigrated {
  bool changed = false;  // false: the target was in use already
  uint64_t incarnation = 0;
  size_t registers = 0;
};

// kLocked: an operation is in progress. kRefused: the target holds data from which the source does
// not descend, or a migration in the other direction is incomplete.
[[nodiscard]] Result<RegistryMigrated> migrateToEtcd(const RegistryMigration& migration);
[[nodiscard]] Result<RegistryMigrated> migrateToBuiltin(const RegistryMigration& migration);

}  // namespace cctl::ops
