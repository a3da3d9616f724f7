// The master: it holds a session to every host and keeps the model. While it leads, it also commits
// health, marks hosts as down, fails services over and pushes endpoints.
#pragma once

#include <functional>
#include <memory>

#include "serve/core/cluster_access.h"
#include "serve/sessions/dialer.h"
#include "serve/sessions/session_registers.h"

namespace cctl::serve {

struct MasterOptions {
  std::string name;                                  // shown as the leader's
  std::function<void(const std::string& line)> log;  // thread-safe
  OpenRegisters open_registers = openClusterRegisters;
  MasterRuntime runtime{};
  std::set<ops::Wrong> ignored{};  // never repaired; the simulator shows that each repair is needed
};

class Master : public ClusterAccess {
 public:
  // Returns at once. `dialer` must outlive the result.
  static std::unique_ptr<Master> start(std::shared_ptr<const Inventory> inventory, Dialer& dialer,
                                       MasterOptions options);

  virtual void setInventory(std::shared_ptr<const Inventory> inventory) = 0;
  // Hands the leadership over. The sessions stay open until destruction.
  virtual void resign() = 0;
};

}  // namespace cctl::serve
