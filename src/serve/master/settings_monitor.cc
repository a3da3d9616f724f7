#include "serve/master/settings_monitor.h"

#include "ops/effects/host_settings.h"
#include "ops/engine/sync_services.h"

namespace cctl::serve {
namespace {

constexpr Millis kCheckSettingsAfter{5'000};

// A command pushes new settings under its locks, and records them afterwards. The leader must undo
// neither those, nor recorded ones that its own inventory lacks.
bool mayPushSettings(ops::Operation& operation) {
  const auto locks = operation.registers.list("lock/");
  return locks && locks->empty() && ops::hasRecordedSettings(operation).value_or(false);
}

}  // namespace

void SettingsMonitor::suspect(const std::vector<HostName>& hosts) {
  if (hosts.empty() || !context_.campaign.term() ||
      context_.ignored.contains(ops::Wrong::kStaleSettings))
    return;
  const std::lock_guard lock(mutex_);
  suspects_.insert(hosts.begin(), hosts.end());
  context_.slow_jobs.post("repair settings", kCheckSettingsAfter, [this] { repair(); });
}

// A host without a session is checked when it has one again.
void SettingsMonitor::repair() {
  std::unique_lock lock(mutex_);
  const std::set<HostName> suspects = std::exchange(suspects_, {});
  lock.unlock();
  const std::shared_ptr<Term> term = context_.campaign.term();
  if (!term) return;
  MasterOperation operation(context_, term, "clusterctl serve");
  std::vector<HostName> behind;
  for (const auto& [host, what] : ops::settingsBehind(
           *operation, ops::connectedOf(operation->fleet, {suspects.begin(), suspects.end()})))
    behind.push_back(host);
  if (!behind.empty() && mayPushSettings(*operation))
    for (const auto& [host, what] : ops::reconcileSettings(*operation, behind, ops::Extent::kSync))
      context_.log(fmt::format("{}: pushed its {}", host, fmt::join(what, " and ")));
  suspect(behind);
}

}  // namespace cctl::serve
