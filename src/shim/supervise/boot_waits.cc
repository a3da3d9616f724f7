#include "shim/supervise/boot_waits.h"

#include <algorithm>
#include <utility>

#include "shim/decide/boot_order.h"
#include "shim/decide/reports.h"

namespace cctl::shim {
namespace {

// A handover mark closes data without changing a generation.
constexpr Millis kFollowBootEvery{1'000};

void addInstanceName(std::string& names, const protocol::InstanceRef& ref) {
  names += (names.empty() ? "" : ", ") + instanceName(ref);
}

}  // namespace

void BootWaits::onChange(const Generation& generation) {
  if (generation.state().awaits_dependencies) notes_.try_emplace(generation.id());
  if (!notes_.empty()) timer_ = platform_.loop.after(Millis(0), [this] { follow(); });
}

std::string BootWaits::noteOf(const Generation& generation) const {
  const auto found = notes_.find(generation.id());
  return found != notes_.end() && generation.state().awaits_dependencies ? found->second : "";
}

void BootWaits::follow() {
  std::vector<BootingInstance> instances;
  for (const InstanceRecord& instance : platform_.storage.state().instances)
    if (const Generation* one = generations_.find({instance.ref, instance.current}))
      instances.push_back({one->spec(), one->state(), one->record(),
                           guests_.accessOf(one->spec()) >= DataAccess::kClosed});
  const BootRules rules(std::move(instances));
  const auto now = std::chrono::floor<Millis>(platform_.loop.now().time_since_epoch());
  const auto journal = [this](const GenerationId& id, const std::string& text) {
    platform_.storage.journal(eventAbout(id, protocol::EventKind::kOrder, text));
  };
  Millis next = kFollowBootEvery;
  std::vector<GenerationId> settled;
  for (const auto& [id, before] : std::exchange(notes_, {})) {
    const Generation* one = generations_.find(id);
    if (one == nullptr || !one->state().awaits_dependencies) continue;
    std::string awaited;
    std::string late;
    for (const AwaitedInstance& other : rules.awaitedBy(one->spec())) {
      const Millis left = one->record().booted_at.value_or(Millis(0)) + other.limit - now;
      addInstanceName(left > Millis(0) ? awaited : late, other.ref);
      if (left > Millis(0)) next = std::min(next, left);
    }
    if (awaited.empty()) {
      if (!late.empty()) journal(id, "waits no longer for " + late + ": not ready in time");
      settled.push_back(id);
      continue;
    }
    const std::string& note = notes_[id] = "waits for " + awaited + " after the boot";
    if (before.empty()) journal(id, note);
    if (before != note) platform_.on_state_change(id.ref);
  }
  if (!notes_.empty()) timer_ = platform_.loop.after(next, [this] { follow(); });
  for (const GenerationId& id : settled)
    if (Generation* one = generations_.find(id)) one->post(on::DependenciesSettled{});
}

}  // namespace cctl::shim
