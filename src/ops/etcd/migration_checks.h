// Decides from the hosts' answers and etcd's config what a migration may overwrite. A migration
// replaces only data from which its source descends. Pure.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "ops/etcd/etcd_registers.h"
#include "registry/quorum_registers.h"

namespace cctl::ops {

// kRefused unless the prefix is unused, or holds an earlier state of `source`.
[[nodiscard]] Result<void> checkEtcdIsFree(const EtcdConfig& config,
                                           const registry::Membership& source);

// Below, `hosts` has the answers of all hosts of the inventory.

// The newest membership of the built-in registry for which etcd was sealed. None if no host holds
// it, or if it lost its quorum for good before it was opened.
std::optional<registry::Membership> findMigrationTarget(const registry::Identities& hosts,
                                                        const EtcdConfig& config);

// Each of `members` must answer (kUnreachable), and hold only the target, an obsolete copy of the
// data in etcd, or nothing (kRefused).
[[nodiscard]] Result<void> checkHostsAreFree(const registry::Identities& hosts,
                                             const std::vector<std::string>& members,
                                             const EtcdConfig& config);

}  // namespace cctl::ops
