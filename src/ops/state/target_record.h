// The part of desired/S that says what each instance is to run. Nothing in it is derived from the
// value of a secret or a variable.
#pragma once

#include <optional>
#include <set>
#include <string>

namespace cctl::ops {

struct RolloutTarget {
  std::string version{};
  std::string spec{};  // digest
  // The random revision under which hosts keep the variables and secrets. Empty: the service has
  // none, or an older build has deployed it.
  std::string values{};
  auto operator<=>(const RolloutTarget&) const = default;
};

struct OpenRollout {
  RolloutTarget target{};
  std::string application{};  // if its other processes are part of the same rollout
  std::set<int> canaries{};   // stay at `target` until the rollout ends
  // Versions and specs do not show which instances it has changed, so only a command can end it.
  bool is_opaque = false;
  bool moves_data = false;  // so `rollback --interrupt` leaves it alone
};

struct TargetRecord {
  std::optional<std::string> values{};  // of the deployed spec; nullopt: there is no record
  std::set<int> behind{};               // a rollout did not bring these to the deployed target
  std::set<int> failed{};  // those of `behind` that were tried, and wait for an operator
  std::optional<OpenRollout> open{};
  // Set if a recovery has passed those of `behind`: the `upgrade.min_serving` of its spec. They run
  // what an operator wanted to get rid of, so they do not wait for one.
  std::optional<int> recovery_keeps{};
};

}  // namespace cctl::ops
