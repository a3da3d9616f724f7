#include "ops/backup/dump_wait.h"

#include <algorithm>

#include "ops/core/probe.h"
#include "ops/state/records.h"

namespace cctl::ops {
namespace {

bool isSavingBackup(Operation& operation, const ServiceName& service, const HostName& host) {
  const auto report = reportOf(operation.fleet, host, service.str(), operation.cancel);
  return report && std::ranges::any_of(report->instances, [](const protocol::InstanceStatus& one) {
           return one.backup && one.backup->running;
         });
}

}  // namespace

Result<void> awaitDumps(Operation& operation, const Manifest& manifest, Millis most) {
  constexpr Millis kAskEvery{500};
  std::set<ServiceName> used(manifest.depends_on.begin(), manifest.depends_on.end());
  used.insert(manifest.service);
  for (const ServiceLink& link : manifest.links) used.insert(link.target);
  const Timer end(operation.runtime(), most);
  for (const ServiceName& service : used) {
    const Manifest* store = operation.inventory().findService(service);
    if (store == nullptr || !store->backup || store->backup->dump.empty()) continue;
    CCTL_TRY(const Desired desired, readDesired(operation.registers, service));
    for (const HostName& host : hostsOf(placementOf(service, desired))) {
      if (!operation.inventory().hosts.contains(host)) continue;
      operation.fleet.begin({host}, Need::kShim);
      while (!end.passed() && isSavingBackup(operation, service, host)) {
        if (operation.reported->isNew("dump of " + service.str()))
          operation.events.phase(
              fmt::format("waiting up to {} for the backup of {}", formatDuration(most), service));
        CCTL_CHECK(operation.runtime().sleep(kAskEvery, operation.cancel));
      }
    }
  }
  return {};
}

}  // namespace cctl::ops
