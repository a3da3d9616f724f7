#include "serve/master/team_monitor.h"

#include <map>
#include <utility>

#include "model/config/team_inventory.h"
#include "ops/teams/team_services.h"

namespace cctl::serve {
namespace {

constexpr int kTicksBetweenTeamChecks = 10;
constexpr int kTicksAfterLostSpec = 200;

// A spec may be lost for good, and `status` reports that.
class Unlogged final : public ops::EventSink {
  void onEvent(const ops::OpEvent& /*event*/) override {}
};

}  // namespace

void TeamMonitor::setInventory(std::shared_ptr<const Inventory> written,
                               const std::function<void()>& between) {
  const std::lock_guard lock(mutex_);
  std::shared_ptr<const Inventory> inventory = std::move(written);
  if (const auto before = context_.model.inventory(); before && !before->stand_ins.empty())
    inventory = std::make_shared<const Inventory>(withStandIns(*inventory, before->stand_ins));
  context_.model.setInventory(inventory);
  between();
  context_.sessions.setInventory(std::move(inventory));
}

void TeamMonitor::tick() {
  if (--ticks_to_check_ > 0) return;
  ticks_to_check_ = kTicksBetweenTeamChecks;
  if (context_.model.inventory()->teams.empty()) return;
  const auto snapshot = context_.model.snapshot();
  std::map<ServiceName, ops::Desired> all;
  for (const auto& [name, service] : snapshot->services)
    if (snapshot->inventory->teamOf(name) != nullptr) all.emplace(name, service->desired);
  if (snapshot->master.has_quorum && !ops::hasCurrentStandIns(*snapshot->inventory, all))
    context_.slow_jobs.post("read the services of teams", Millis(0), [this] { refresh(); });
}

void TeamMonitor::refresh() {
  MasterOperation own(context_, nullptr, "clusterctl serve");
  Unlogged silent;
  ops::Operation operation = own->with(silent, "");
  const auto inventory = ops::readTeamServices(operation);
  if (!inventory || !*inventory) return;
  if ((*inventory)->stand_ins == operation.inventory().stand_ins) {
    if (context_.model.master().loaded) ticks_to_check_ = kTicksAfterLostSpec;
    return;
  }
  const std::lock_guard lock(mutex_);
  if (context_.model.inventory().get() != &operation.inventory()) return;
  context_.model.setInventory(*inventory);
  context_.sessions.setInventory(*inventory);
}

}  // namespace cctl::serve
