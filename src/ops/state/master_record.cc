#include "ops/state/master_record.h"

#include <nlohmann/json.hpp>

#include "base/base64.h"
#include "base/stored_format.h"

namespace cctl::ops {
namespace {

constexpr const char* kMastersKey = "masters";
constexpr int kMastersFormat = 1;

JsonText encodeMasters(const MasterRecord& record) {
  if (record.keys.empty()) return {};
  Json keys = Json::object();
  for (const auto& [host, key] : record.keys) keys[host.str()] = key;
  Json json = {{"format", kMastersFormat}, {"keys", keys}, {"bundle", record.bundle}};
  // The stored format has only Ed25519 keys under `keys`.
  for (const auto& [host, key] : record.ecdsa_keys) json["ecdsa_keys"][host.str()] = key;
  return {dumpJson(json)};
}

Result<MasterRecord> decodeMasters(const JsonText& value) {
  MasterRecord record;
  if (value.isNull()) return record;
  CCTL_TRY(const Json json, parseJson(value.text));
  CCTL_CHECK(refuseNewerFormat(json, kMastersFormat, "register masters"));
  try {
    record.bundle = json.at("bundle").get<std::string>();
    for (const auto& [host, key] : json.at("keys").get<std::map<std::string, std::string>>()) {
      if (!parseHostName(host) || !isMasterKey(key))
        return fail(Code::kCorrupt, "register masters: a host name or a key is malformed");
      record.keys[HostName(host)] = key;
    }
    for (const auto& [host, key] : json.value("ecdsa_keys", std::map<std::string, std::string>())) {
      if (!isEcdsaMasterKey(key))
        return fail(Code::kCorrupt, "register masters: an ECDSA key is malformed");
      // An older build that removes a master leaves its entry here.
      if (record.keys.contains(HostName(host))) record.ecdsa_keys[HostName(host)] = key;
    }
  } catch (const std::exception& error) {
    return fail(Code::kCorrupt, "register masters: {}", jsonProblem(error));
  }
  return record;
}

bool isPublicKeyOfType(std::string_view text, std::string_view type) {
  return text.starts_with(type) && !base64Decode(text.substr(type.size())).value_or("").empty();
}

}  // namespace

bool isMasterKey(std::string_view text) { return isPublicKeyOfType(text, "ssh-ed25519 "); }

bool isEcdsaMasterKey(std::string_view text) {
  return isPublicKeyOfType(text, "ecdsa-sha2-nistp256 ");
}

Result<MasterRecord> readMasterRecord(registry::Registers& registers) {
  CCTL_TRY(const protocol::RegisterValue stored, registers.read(kMastersKey));
  return decodeMasters(stored.value);
}

Result<void> replaceMasterRecord(registry::Registers& registers, const MasterRecord& expected,
                                 const MasterRecord& next) {
  const auto change = [&](const protocol::RegisterValue& stored) -> Result<JsonText> {
    CCTL_TRY(const MasterRecord now, decodeMasters(stored.value));
    if (now.keys != expected.keys && now != next)
      return fail(Code::kConflict,
                  "another command installed or removed masters meanwhile; run this one again");
    return encodeMasters(next);
  };
  CCTL_CHECK(registry::update(registers, kMastersKey, change));
  return {};
}

Result<void> replaceBundle(registry::Registers& registers, const MasterRecord& expected,
                           const std::string& bundle) {
  CCTL_CHECK(registry::update(
      registers, kMastersKey, [&](const protocol::RegisterValue& stored) -> Result<JsonText> {
        if (decodeMasters(stored.value) != expected)
          return fail(Code::kConflict, "another command changed it meanwhile");
        return encodeMasters({expected.keys, bundle, expected.ecdsa_keys});
      }));
  return {};
}

}  // namespace cctl::ops
