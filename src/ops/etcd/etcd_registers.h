// The registers of a cluster, stored in etcd under a key prefix (docs/internals/etcd.md).
//
// The registry has two *engines*: the built-in one, which the shims of `registry.hosts` decide, and
// etcd. Both implement Registers, so no other folder knows which one is in use.
//
// 1. Each register is one key, and a compare-and-set is one transaction.
// 2. etcd_client.h calls the JSON gateway, logs in, and fails over between endpoints.
// 3. etcd_watch.h reports changes to a master as they happen.
// 4. At most one engine accepts writes. A migration seals its source, copies, and then opens its
//    target (registry_migration.h). Each step can be repeated.
// 5. A migration overwrites only data from which its source descends (migration_checks.h).
#pragma once

#include <functional>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "ops/etcd/etcd_client.h"
#include "registry/register.h"

namespace cctl::ops {

// The key PREFIX/config. Every read and write of a register is conditional on it.
struct EtcdConfig {
  enum class State { kAbsent, kImporting, kActive, kSealed };

  State state = State::kAbsent;
  uint64_t incarnation = 0;
  std::string source{};       // ID of the built-in registry that the data came from
  std::string target{};       // kSealed: ID of the built-in registry that the data goes to
  uint64_t mod_revision = 0;  // etcd's, of the key
};

std::string etcdStateName(EtcdConfig::State state);
// kBadInput, with the way forward, if a migration has closed the registry.
[[nodiscard]] Result<void> refuseClosed(const EtcdConfig& config);
// The etcd key of a register.
std::string etcdKeyOf(const EtcdSettings& settings, const std::string& key);

class EtcdRegisters final : public registry::Registers {
 public:
  // Asked while the prefix holds no registry. It returns the incarnation of a new one, or an error
  // if the cluster must not be treated as new.
  using FirstIncarnation = std::function<Result<uint64_t>(bool to_write)>;

  // Registers can be used only in the state `serves`. Only a migration passes another one, and
  // then every call fails once the config differs from the first one read.
  EtcdRegisters(EtcdOptions options, FirstIncarnation first_incarnation,
                EtcdConfig::State serves = EtcdConfig::State::kActive);

  // Only locks, their queues and the leader's lease have an age. It is up to a second too low.
  [[nodiscard]] Result<protocol::RegisterValue> read(const std::string& key) override;
  [[nodiscard]] Result<protocol::RegisterWriteReply> write(const std::string& key,
                                                           uint64_t expected,
                                                           JsonText value) override;
  [[nodiscard]] Result<std::vector<std::string>> list(const std::string& prefix) override;
  [[nodiscard]] Result<registry::RegisterValues> readAll(const registry::ReadSet& wanted) override;

  [[nodiscard]] Result<EtcdConfig> readConfig();
  // Replaces the config that had `next.mod_revision`, or fails with kConflict. A change to
  // kImporting deletes all registers in the same transaction.
  [[nodiscard]] Result<EtcdConfig> swapConfig(const EtcdConfig& next);

  EtcdClient& client() { return client_; }

 private:
  struct Stored;
  struct Write;

  Json readRequests(const std::string& key) const;
  [[nodiscard]] Result<void> readRanges(Json& ranges, registry::RegisterValues& values);
  [[nodiscard]] Result<EtcdConfig> accept(const Json& reply);
  [[nodiscard]] Result<void> checkServes(const EtcdConfig& config);
  [[nodiscard]] Result<EtcdConfig> configForWrite();
  [[nodiscard]] Result<Json> swapRequest(const Write& wanted, const EtcdConfig& config);
  [[nodiscard]] Result<bool> wasWritten(const Write& wanted, uint64_t version, Stored stored);
  [[nodiscard]] Result<protocol::RegisterWriteReply> swap(const Write& wanted, bool& in_doubt);
  [[nodiscard]] Result<protocol::RegisterValue> valueOf(const std::string& key,
                                                        const EtcdConfig& config,
                                                        const Json& reply);
  Millis ageOf(const Json& marker);

  EtcdClient client_;
  const FirstIncarnation first_incarnation_;
  const EtcdConfig::State serves_;
  const std::string config_key_;
  const std::string ages_prefix_;
  std::atomic<bool> is_known_new_{false};
  std::mutex mutex_;
  std::optional<EtcdConfig> config_;  // the last one seen; guarded by mutex_
};

}  // namespace cctl::ops
