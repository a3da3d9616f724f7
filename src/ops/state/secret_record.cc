#include "ops/state/secret_record.h"

#include <nlohmann/json.hpp>

#include "base/stored_format.h"

namespace cctl::ops {
namespace {

constexpr int kSecretRecordFormat = 1;
using SecretHosts = std::optional<std::set<HostName>>;

std::string secretRecordKey(const ServiceName& service) { return "secrets/" + service.str(); }

JsonText encodeSecretHosts(const std::set<HostName>& hosts) {
  Json names = Json::array();
  for (const HostName& host : hosts) names.push_back(host.str());
  return {dumpJson(Json{{"format", kSecretRecordFormat}, {"hosts", names}})};
}

Result<SecretHosts> decodeSecretHosts(const JsonText& value, const std::string& key) {
  if (value.isNull()) return SecretHosts();
  CCTL_TRY(const Json json, parseJson(value.text));
  CCTL_CHECK(refuseNewerFormat(json, kSecretRecordFormat, "register " + key));
  try {
    std::set<HostName> hosts;
    for (const Json& name : json.at("hosts")) hosts.insert(HostName(name.get<std::string>()));
    return SecretHosts(std::move(hosts));
  } catch (const std::exception& error) {
    return fail(Code::kCorrupt, "register {}: {}", key, jsonProblem(error));
  }
}

}  // namespace

Result<SecretHosts> readSecretHosts(registry::Registers& registers, const ServiceName& service) {
  const std::string key = secretRecordKey(service);
  CCTL_TRY(const protocol::RegisterValue stored, registers.read(key));
  return decodeSecretHosts(stored.value, key);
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
                                CCTL_CHECK(decodeSecretHosts(stored.value, key));
                                if (!hosts) return JsonText{};
                                return encodeSecretHosts(*hosts);
                              }));
  return {};
}

}  // namespace cctl::ops
