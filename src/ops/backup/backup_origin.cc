#include "ops/backup/backup_origin.h"

#include "base/digest.h"
#include "base/stored_format.h"
#include "ops/core/probe.h"
#include "protocol/define.h"

namespace cctl::ops {
namespace {

constexpr char kBackupOriginKey[] = "backup-origin";

struct StoredOrigin {
  int format = 1;
  std::string id{};
};
CCTL_DESCRIBE(StoredOrigin) { v("format", m.format), v("id", m.id); }

Result<std::string> decodeBackupOrigin(const protocol::RegisterValue& stored) {
  if (stored.value.isNull()) return "";
  CCTL_TRY(const Json json, parseJson(stored.value.text));
  CCTL_CHECK(
      refuseNewerFormat(json, StoredOrigin().format, fmt::format("register {}", kBackupOriginKey)));
  CCTL_TRY(const auto origin, protocol::decodeFields<StoredOrigin>(json));
  return origin.id;
}

std::string originKnownToHosts(Operation& operation) {
  for (const auto& [host, report] :
       probeHosts(operation.fleet, operation.fleet.inUse(), "", operation.cancel)) {
    if (!report) continue;
    for (const protocol::InstanceStatus& one : report->instances)
      if (one.backup && !one.backup->origin.empty()) return one.backup->origin;
  }
  return "";
}

}  // namespace

Result<std::string> findBackupOrigin(Operation& operation) {
  CCTL_TRY(const std::string id,
           operation.registers.read(kBackupOriginKey).and_then(decodeBackupOrigin));
  return id.empty() ? originKnownToHosts(operation) : id;
}

Result<std::string> claimBackupOrigin(Operation& operation) {
  CCTL_TRY(std::string id, operation.registers.read(kBackupOriginKey).and_then(decodeBackupOrigin));
  if (!id.empty()) return id;
  id = originKnownToHosts(operation);
  const JsonText fresh{protocol::encodeFields(StoredOrigin{.id = id.empty() ? randomHex(6) : id})};
  const auto keep_first = [&](const protocol::RegisterValue& stored) -> Result<JsonText> {
    return stored.value.isNull() ? fresh : stored.value;
  };
  return registry::update(operation.registers, kBackupOriginKey, keep_first)
      .and_then(decodeBackupOrigin);
}

}  // namespace cctl::ops
