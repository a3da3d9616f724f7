// Turns the commits of a checkout and of past rollouts into the facts of outdated.h. Pure.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "ops/state/commits.h"

namespace cctl::ops {

// Who has run a command, as the history shows it.
struct Deployer {
  std::string login{};
  std::string machine{};
  bool is_ci_job = false;

  // A token is the same on every master, and CI jobs over SSH count as one operator.
  bool isSameAs(const Deployer& other) const;
  std::string text() const;
};

// A rollout that has brought a version to its end.
struct PastRollout {
  std::string version{};
  Deployer by{};
};

struct CheckoutCode {
  GitCommit head{};
  std::string version{};     // that the head is deployed as
  bool is_ancestor = false;  // git shows that the running commit descends from the head
  Deployer by{};
};

struct RunningCode {
  GitCommit commit{};
  std::vector<PastRollout> rollouts{};  // oldest first, so the last one has brought this commit
};

// The operator whose later commit the checkout would replace; nullopt if it may go ahead.
std::optional<Deployer> findOvertaker(const CheckoutCode& own, const RunningCode& running);

}  // namespace cctl::ops
