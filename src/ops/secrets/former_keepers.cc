#include "ops/secrets/former_keepers.h"

#include <vector>

#include "ops/core/probe.h"
#include "protocol/stored_secrets.h"

namespace cctl::ops {
namespace {

// Strikes each of `hosts` that confirms off the former keepers, and warns of one that stays listed.
std::set<HostName> askToRemove(Operation& operation, const ServiceName& service,
                               const std::set<HostName>& hosts, const protocol::Caller& caller,
                               SecretRecord& record) {
  std::vector<HostName> asked;
  for (const HostName& host : hosts)
    if (operation.inventory().findHost(host) != nullptr) asked.push_back(host);
  const auto replies =
      forEachOf<protocol::Empty>(operation.fleet, asked, [&](const HostName& host) {
        return askKeeper(operation, host, protocol::SecretsRemoveRequest{service.str(), caller});
      });
  std::set<HostName> cleared;
  for (size_t i = 0; i < asked.size(); ++i) {
    if (replies[i]) {
      record.former.erase(asked[i]);
      cleared.insert(asked[i]);
    } else if (record.former.contains(asked[i])) {
      warnOfHost(operation, asked[i], replies[i].error(),
                 fmt::format("still has the secrets of {}, until a master or 'clusterctl sync' "
                             "reaches it: {}",
                             service, withoutHost(asked[i], replies[i].error().message)));
    }
  }
  return cleared;
}

std::set<HostName> recordedKeepers(const SecretRecord& record) {
  std::set<HostName> hosts = record.hosts.value_or(std::set<HostName>());
  if (record.unlisted) hosts.insert_range(*record.unlisted);
  return hosts;
}

}  // namespace

Result<void> dismissOtherKeepers(Operation& operation, const ServiceName& service,
                                 const SecretRecord& stored, SecretRecord record,
                                 const std::set<HostName>& keepers,
                                 const protocol::Caller& caller) {
  const auto is_keeper = [&](const HostName& host) { return keepers.contains(host); };
  const auto is_dismissed = [&](const HostName& host) { return !is_keeper(host); };
  std::set<HostName> dismissed = recordedKeepers(stored);
  std::erase_if(dismissed, is_keeper);
  if (record.hosts) std::erase_if(*record.hosts, is_dismissed);
  if (record.unlisted) std::erase_if(*record.unlisted, is_dismissed);
  record.former.insert_range(dismissed);
  if (record != stored) CCTL_CHECK(writeSecretRecord(operation.registers, service, record));
  if (askToRemove(operation, service, dismissed, caller, record).empty()) return {};
  return writeSecretRecord(operation.registers, service, record);
}

Result<std::set<HostName>> clearFormerKeepers(Operation& operation, const ServiceName& service,
                                              const std::set<HostName>& hosts,
                                              const protocol::Caller& caller) {
  CCTL_TRY(SecretRecord record, readSecretRecord(operation.registers, service));
  std::set<HostName> due = record.former;
  std::erase_if(due, [&](const HostName& host) { return !hosts.contains(host); });
  std::set<HostName> cleared = askToRemove(operation, service, due, caller, record);
  if (!cleared.empty()) CCTL_CHECK(writeSecretRecord(operation.registers, service, record));
  return cleared;
}

Result<void> removeSecrets(Operation& operation, const ServiceName& service,
                           const protocol::Caller& caller) {
  CCTL_TRY(const SecretRecord stored, readSecretRecord(operation.registers, service));
  if (stored == SecretRecord()) return {};
  SecretRecord record{.former = recordedKeepers(stored)};
  record.former.insert_range(stored.former);
  const std::set<HostName> all(std::from_range, operation.inventory().host_order);
  askToRemove(operation, service, all, caller, record);
  std::erase_if(record.former, [&](const HostName& host) { return !all.contains(host); });
  return writeSecretRecord(operation.registers, service, record);
}

}  // namespace cctl::ops
