#include "ops/engine/returned_keepers.h"

#include <fmt/ranges.h>

#include "ops/effects/effects.h"
#include "ops/engine/change.h"
#include "ops/secrets/former_keepers.h"
#include "ops/state/secret_record.h"

namespace cctl::ops {
namespace {

Result<std::set<HostName>> lockAndClear(Operation& operation, const ServiceName& service,
                                        const std::set<HostName>& hosts) {
  CCTL_TRY(const auto change,
           Change::begin(operation,
                         {.action = "sync", .services = {service}, .to = "", .queues = false}));
  change->leaveUnrecorded(service);
  return clearFormerKeepers(operation, service, hosts,
                            Effects(operation, change->lease(service)).caller());
}

}  // namespace

Result<ClearedKeepers> clearReturnedKeepers(Operation& operation,
                                            const std::set<HostName>& reachable,
                                            Clearing clearing) {
  CCTL_TRY(const auto records, readSecretRecords(operation.registers));
  ClearedKeepers done;
  for (const auto& [service, record] : records) {
    std::set<HostName> due = record.former;
    std::erase_if(due, [&](const HostName& host) { return !reachable.contains(host); });
    if (due.empty()) continue;
    // Whoever takes a stale lock must recover its operation, and that is the reconciler's job.
    CCTL_TRY(const auto lock, readLock(operation.registers, service.str()));
    Result<std::set<HostName>> cleared = lock ? std::set<HostName>() : due;
    if (!lock && clearing == Clearing::kReal) cleared = lockAndClear(operation, service, due);
    if (!cleared && cleared.error().code != Code::kLocked) return fail(cleared.error());
    done.is_complete &= cleared && *cleared == due;
    if (cleared && !cleared->empty())
      done.lines.push_back(
          fmt::format("the secrets of {} removed from {}", service, fmt::join(*cleared, ", ")));
  }
  return done;
}

}  // namespace cctl::ops
