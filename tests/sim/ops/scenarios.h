// What the sweep combines: one three-host scenario per changing command, and the faults.
#pragma once

#include "sim/ops/process.h"

namespace cctl::opsim {

struct Scenario {
  std::string name;
  World world;  // before the command
  Command command;
  // Per service, World::serving() once the command has succeeded.
  std::map<std::string, std::vector<std::string>> goal;
  std::map<std::string, size_t> most_down = {};
  // If set, `command` is meant to fail and roll back, and this one reaches the goal.
  std::optional<Command> repair = {};
  std::map<std::string, size_t> least_working = {};  // see RunOptions
  std::set<int> drained = {};  // with the goal: the indexes of `svc` that get no traffic
};

struct Fault {
  std::string name;
  std::function<void(Process&, const Scenario&, uint64_t seed)> inject;
  std::function<void(World&)> end = {};  // what World::heal() does not undo
};

std::vector<Scenario> scenarios();
std::vector<Fault> faults();

// Runs a command that must succeed without a violation; throws std::runtime_error otherwise.
void mustRun(World& world, const Command& command);
// `svc` runs version 1 on hosts 1 and 2, and version 2 is known to be good.
World baseWorld(const std::string& old_text = "", const std::string& new_text = "");
// `mov` has a count of 2, and runs version 1 there too.
World withMovable();
// `front` lists the endpoints of `svc` in its config.
World withDependent(const std::string& on_change);
// `shop-web` runs version 1 on this host and owns the data. Two instances of `shop-jobs` are its
// guests.
World withGuests(const std::string& host);
// Adds a service whose config lists the endpoints of `needed`.
void putDependent(World& world, const std::string& service, const std::string& place,
                  const std::string& needed, const std::string& on_change);

}  // namespace cctl::opsim
