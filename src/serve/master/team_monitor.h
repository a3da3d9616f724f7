// Keeps the deployed services of teams in the master's inventory, as stand-ins
// (model/config/team_inventory.h).
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>

#include "serve/master/master_context.h"

namespace cctl::serve {

// Thread-safe.
class TeamMonitor {
 public:
  explicit TeamMonitor(const MasterContext& context) : context_(context) {}

  // Gives the model and the sessions a new inventory, with the stand-ins that they had. `between`
  // runs after the model has it, and before the sessions do.
  void setInventory(std::shared_ptr<const Inventory> written, const std::function<void()>& between);
  void tick();

 private:
  void refresh();

  const MasterContext& context_;
  std::mutex mutex_;  // one change of the inventory at a time
  std::atomic<int> ticks_to_check_ = 0;
};

}  // namespace cctl::serve
