#include "ops/core/audit_entry.h"

#include <algorithm>
#include <utility>

#include "base/digest.h"
#include "ops/core/new_record.h"

namespace cctl::ops {
namespace {

void warnOfMissingEntry(Operation& operation, const Error& error) {
  operation.events.warning("", "not recorded in the audit: " + error.message);
}

}  // namespace

Result<void> recordInAudit(Operation& operation, AuditChain chain, std::string action,
                           std::string detail) {
  return appendAudit(operation.registers, chain,
                     newRecord(operation, std::move(action), randomHex(8)),
                     {Ending::kDone, std::move(detail)});
}

void tryToRecordInAudit(Operation& operation, AuditChain chain, std::string action,
                        std::string detail) {
  if (const auto added = recordInAudit(operation, chain, std::move(action), std::move(detail));
      !added)
    warnOfMissingEntry(operation, added.error());
}

void recordInAuditIfInUse(Operation& operation, std::string action, std::string detail) {
  const std::vector<HostName>& members = operation.inventory().registry_hosts;
  operation.fleet.begin(members, Need::kShim);
  const auto histories = operation.registers.list("history/");
  if (histories && histories->empty()) return;
  if (histories)
    return tryToRecordInAudit(operation, AuditChain::kCommands, std::move(action),
                              std::move(detail));
  const bool has_shim = std::ranges::any_of(operation.fleet.awaitAll(members), [](const auto& one) {
    return one.second && !(*one.second)->bare;
  });
  if (has_shim) warnOfMissingEntry(operation, histories.error());
}

}  // namespace cctl::ops
