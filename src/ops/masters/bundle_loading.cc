#include "ops/masters/bundle_loading.h"

#include <algorithm>

#include "model/config/master_service.h"
#include "ops/core/probe.h"
#include "ops/state/master_record.h"

namespace cctl::ops {
namespace {

constexpr Millis kBundleLoadsWithin{20'000};
constexpr Millis kAskMastersEvery{100};
constexpr Millis kSilentMastersLoadWithin{
    2'500};  // a master without a status polls for its bundle every 2 s

}  // namespace

std::string loadedBundleStatus(const std::string& digest) {
  return fmt::format("inventory {:.12}", digest);
}

Result<void> awaitBundleLoaded(Operation& operation, std::vector<HostName> hosts) {
  for (const Timer timer(operation.runtime(), kBundleLoadsWithin); !timer.passed();) {
    // Another command may have pushed a newer one.
    CCTL_TRY(const MasterRecord record, readMasterRecord(operation.registers));
    const auto is_behind = [&](const protocol::InstanceStatus& master) {
      if (master.state != protocol::InstanceState::kReady) return false;
      return master.status_text.empty()
                 ? timer.elapsed() < kSilentMastersLoadWithin
                 : !master.status_text.starts_with(loadedBundleStatus(record.bundle));
    };
    for (const auto& [host, report] :
         probeHosts(operation.fleet, hosts, kMasterService, operation.cancel))
      if (!report || std::ranges::none_of(report->instances, is_behind)) std::erase(hosts, host);
    if (hosts.empty()) return {};
    CCTL_CHECK(operation.runtime().sleep(kAskMastersEvery, operation.cancel));
  }
  for (const HostName& host : hosts)
    operation.events.warning(
        host.str(),
        fmt::format("its master has not loaded the new inventory; see 'clusterctl logs {}'",
                    kMasterService));
  return {};
}

Result<void> adoptCurrentInventory(Operation& operation) {
  for (const Timer timer(operation.runtime(), 2 * kSilentMastersLoadWithin); !timer.passed();) {
    operation.fleet.renewInventory();
    if (operation.inventory().bundle.empty()) return {};
    CCTL_TRY(const MasterRecord record, readMasterRecord(operation.registers));
    if (record.bundle == operation.inventory().bundle) return {};
    CCTL_CHECK(operation.runtime().sleep(kAskMastersEvery, operation.cancel));
  }
  return fail(Code::kStalePlan,
              "nothing was changed: this master has not loaded the current inventory; see "
              "'clusterctl logs {}'",
              kMasterService);
}

}  // namespace cctl::ops
