#include "serve/sessions/session_registers.h"

#include <cstdlib>

#include "ops/etcd/etcd_cluster.h"
#include "ops/fleet/fleet_acceptors.h"
#include "ops/state/cluster_release.h"

namespace cctl::serve {
namespace {

constexpr Millis kGiveUpAfter{5'000};
constexpr Millis kNextEndpointAfter{1'000};  // well within the leader's lease

// A master runs no secret source of the inventory.
Result<std::string> masterEtcdPassword() {
  if (const char* password = std::getenv("CLUSTERCTL_ETCD_PASSWORD")) return password;
  return fail(Code::kBadInput,
              "a master does not read registry.password; start it with etcd's password in the "
              "environment variable CLUSTERCTL_ETCD_PASSWORD");
}

ops::EtcdOptions masterEtcdOptions(const Inventory& inventory) {
  ops::EtcdOptions options = ops::etcdOptionsOf(inventory, nullptr);
  options.password = masterEtcdPassword;
  options.attempt = kNextEndpointAfter;
  options.operation = kGiveUpAfter;
  return options;
}

}  // namespace

void SessionAcceptors::send(const std::string& host, const registry::AcceptorRequest& request,
                            OnReply on_reply) {
  const Result<Session> session = sessions_.find(HostName(host));
  if (!session) return on_reply(fail(session.error()));
  (*session)->shim->send<registry::AcceptorReply>(request, std::move(on_reply));
}

void ReopenedRegisters::setInventory(std::shared_ptr<const Inventory> inventory) {
  std::shared_ptr<registry::Registers> old;
  const std::lock_guard lock(mutex_);
  inventory_ = std::move(inventory);
  old.swap(current_);
}

Result<std::shared_ptr<registry::Registers>> ReopenedRegisters::current() {
  const std::lock_guard lock(mutex_);
  if (!current_) {
    CCTL_TRY(current_, open_(links_, *inventory_));
    concurrency_ = current_->concurrency();
  }
  return current_;
}

template <typename T>
Result<T> ReopenedRegisters::use(const std::function<Result<T>(registry::Registers&)>& call) {
  CCTL_TRY(const std::shared_ptr<registry::Registers> registers, current());
  Result<T> result = call(*registers);
  if (result) return result;
  const std::lock_guard lock(mutex_);
  if (current_ == registers) current_.reset();
  return result;
}

Result<protocol::RegisterValue> ReopenedRegisters::read(const std::string& key) {
  return use<protocol::RegisterValue>([&](Registers& registers) { return registers.read(key); });
}

Result<protocol::RegisterWriteReply> ReopenedRegisters::write(const std::string& key,
                                                              uint64_t expected, JsonText value) {
  return use<protocol::RegisterWriteReply>(
      [&](Registers& registers) { return registers.write(key, expected, std::move(value)); });
}

Result<std::vector<std::string>> ReopenedRegisters::list(const std::string& prefix) {
  return use<std::vector<std::string>>(
      [&](Registers& registers) { return registers.list(prefix); });
}

Result<registry::RegisterValues> ReopenedRegisters::readAll(const registry::ReadSet& wanted) {
  return use<registry::RegisterValues>(
      [&](Registers& registers) { return registers.readAll(wanted); });
}

Result<std::unique_ptr<registry::Registers>> openClusterRegisters(registry::AcceptorLinks& links,
                                                                  const Inventory& inventory) {
  registry::QuorumOptions options = ops::quorumOptionsOf(inventory);
  options.operation = kGiveUpAfter;
  if (inventory.registry_engine == RegistryEngine::kEtcd)
    return ops::openEtcdRegisters(masterEtcdOptions(inventory), links, std::move(options));
  return std::make_unique<registry::QuorumRegisters>(links, std::move(options));
}

void RegistryWatch::setInventory(const Inventory& inventory) {
  const std::lock_guard lock(mutex_);
  watch_.reset();
  if (inventory.registry_engine == RegistryEngine::kEtcd)
    watch_.emplace(masterEtcdOptions(inventory), [this](const std::string& key) { onChange(key); });
}

void RegistryWatch::onChange(const std::string& key) const {
  if (key.empty() || key == ops::kClusterReleaseKey) return on_any_();
  for (const std::string_view prefix : {"desired/", "endpoints/"})
    if (key.starts_with(prefix)) on_service_(ServiceName(key.substr(prefix.size())));
}

}  // namespace cctl::serve
