// Opens, inspects and recovers the registry of a cluster whose engine is etcd.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "ops/etcd/etcd_registers.h"
#include "registry/quorum_registers.h"

namespace cctl::ops {

// For a command: the password comes from its secret source. `inventory.etcd` must be set.
EtcdOptions etcdOptionsOf(const Inventory& inventory, const CancelToken* cancel);
// Replaces the password's source for an installed master, which runs no source of the inventory.
SecretSource bundledEtcdPassword(const std::string& path);

// Before it treats an empty prefix as a new cluster, it asks the hosts whether they hold a built-in
// registry or remember an earlier one. `links` must outlive the result.
std::unique_ptr<EtcdRegisters> openEtcdRegisters(EtcdOptions options,
                                                 registry::AcceptorLinks& links,
                                                 registry::QuorumOptions hosts);

// The answers of all hosts of the inventory.
registry::Identities identifyHosts(registry::AcceptorLinks& links,
                                   const registry::QuorumOptions& hosts);
// The highest incarnation that one of them has seen, or 0.
uint64_t highestIncarnation(const registry::Identities& answers);

struct EtcdMemberStatus {
  bool leads = false;
  std::string version{};
  uint64_t db_bytes = 0;
};

struct EtcdEndpointReport {
  std::string endpoint{};
  bool answers = false;
  std::optional<EtcdMemberStatus> status{};  // nullopt also if only root may see it
  std::string problem{};                     // empty if it is healthy
};

struct EtcdReport {
  std::string prefix{};
  std::vector<EtcdEndpointReport> endpoints{};
  Result<EtcdConfig> config{};     // an error if etcd cannot be read
  std::optional<Error> problem{};  // why commands cannot use the registry
};

EtcdReport examineEtcd(EtcdRegisters& registers);

// The config that continues above every revision that the hosts have seen, for use after etcd was
// restored from a snapshot. Pass it to swapConfig().
[[nodiscard]] Result<EtcdConfig> planEtcdRecovery(EtcdRegisters& registers,
                                                  const registry::Identities& hosts);

}  // namespace cctl::ops
