#include "ops/state/secret_record.h"

#include "ops/state/record_codec.h"
#include "registry/register_snapshot.h"

namespace cctl::ops {

CCTL_DESCRIBE(SecretRecord) {
  v("hosts", m.hosts), v.maybe("unlisted", m.unlisted), v.maybe("former", m.former);
}

namespace {

std::string secretRecordKey(const ServiceName& service) { return "secrets/" + service.str(); }

}  // namespace

Result<SecretRecord> readSecretRecord(registry::Registers& registers, const ServiceName& service) {
  return readRecord<SecretRecord>(registers, secretRecordKey(service));
}

Result<std::map<ServiceName, SecretRecord>> readSecretRecords(registry::Registers& registers) {
  const std::string prefix = secretRecordKey({});
  CCTL_TRY(auto batch, registry::RegisterSnapshot::take(registers, {.prefixes = {prefix}}));
  CCTL_TRY(const std::vector<std::string> keys, batch.list(prefix));
  std::map<ServiceName, SecretRecord> records;
  for (const std::string& key : keys) {
    const ServiceName service(key.substr(prefix.size()));
    if (auto record = readSecretRecord(batch, service)) records[service] = std::move(*record);
  }
  return records;
}

Result<std::optional<std::set<HostName>>> readSecretHosts(registry::Registers& registers,
                                                          const ServiceName& service) {
  CCTL_TRY(const SecretRecord record, readSecretRecord(registers, service));
  return record.hosts;
}

Result<uint64_t> readSecretHostsRevision(registry::Registers& registers,
                                         const ServiceName& service) {
  CCTL_TRY(const protocol::RegisterValue stored, registers.read(secretRecordKey(service)));
  return stored.revision;
}

Result<void> writeSecretRecord(registry::Registers& registers, const ServiceName& service,
                               const SecretRecord& record) {
  const std::string key = secretRecordKey(service);
  CCTL_CHECK(registry::update(registers, key,
                              [&](const protocol::RegisterValue& stored) -> Result<JsonText> {
                                CCTL_CHECK(readRecord<SecretRecord>(stored.value, key));
                                if (!record.hosts && record.former.empty()) return JsonText{};
                                return writeRecord(record);
                              }));
  return {};
}

}  // namespace cctl::ops
