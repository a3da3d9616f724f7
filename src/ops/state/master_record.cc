#include "ops/state/master_record.h"

#include "base/base64.h"
#include "ops/state/record_codec.h"

namespace cctl::ops {

CCTL_DESCRIBE(MasterRecord) {
  v("keys", m.keys), v("bundle", m.bundle), v.maybe("ecdsa_keys", m.ecdsa_keys);
}

namespace {

constexpr const char* kMastersKey = "masters";

JsonText encodeMasters(const MasterRecord& record) {
  return record.keys.empty() ? JsonText() : writeRecord(record);
}

// Releases before 0.10.0 left the ECDSA key of a master that they removed.
void dropKeysOfRemovedMasters(MasterRecord& record) {
  std::erase_if(record.ecdsa_keys,
                [&](const auto& one) { return !record.keys.contains(one.first); });
}

Result<MasterRecord> decodeMasters(const JsonText& value) {
  CCTL_TRY(MasterRecord record, readRecord<MasterRecord>(value, kMastersKey));
  for (const auto& [host, key] : record.keys)
    if (!parseHostName(host.str()) || !isMasterKey(key))
      return fail(Code::kCorrupt, "register masters: a host name or a key is malformed");
  for (const auto& [host, key] : record.ecdsa_keys)
    if (!isEcdsaMasterKey(key))
      return fail(Code::kCorrupt, "register masters: an ECDSA key is malformed");
  dropKeysOfRemovedMasters(record);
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
