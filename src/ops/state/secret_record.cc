#include "ops/state/secret_record.h"

#include "ops/state/record_codec.h"

namespace cctl::ops {
namespace {

using SecretHosts = std::optional<std::set<HostName>>;

std::string secretRecordKey(const ServiceName& service) { return "secrets/" + service.str(); }

struct SecretRecord {
  SecretHosts hosts{};
};
CCTL_DESCRIBE(SecretRecord) { v("hosts", m.hosts); }

}  // namespace

Result<SecretHosts> readSecretHosts(registry::Registers& registers, const ServiceName& service) {
  CCTL_TRY(const auto record, readRecord<SecretRecord>(registers, secretRecordKey(service)));
  return record.hosts;
}

Result<uint64_t> readSecretHostsRevision(registry::Registers& registers,
                                         const ServiceName& service) {
  CCTL_TRY(const protocol::RegisterValue stored, registers.read(secretRecordKey(service)));
  return stored.revision;
}

Result<void> writeSecretHosts(registry::Registers& registers, const ServiceName& service,
                              const SecretHosts& hosts) {
  const std::string key = secretRecordKey(service);
  CCTL_CHECK(registry::update(registers, key,
                              [&](const protocol::RegisterValue& stored) -> Result<JsonText> {
                                CCTL_CHECK(readRecord<SecretRecord>(stored.value, key));
                                if (!hosts) return JsonText{};
                                return writeRecord(SecretRecord{hosts});
                              }));
  return {};
}

}  // namespace cctl::ops
