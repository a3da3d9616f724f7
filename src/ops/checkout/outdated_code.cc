#include "ops/checkout/outdated_code.h"

#include <algorithm>

namespace cctl::ops {

bool Deployer::isSameAs(const Deployer& other) const {
  if (login.starts_with("token:") || other.login.starts_with("token:")) return login == other.login;
  return (is_ci_job && other.is_ci_job) || (login == other.login && machine == other.machine);
}

std::string Deployer::text() const {
  return login.starts_with("token:") ? login : login + "@" + machine;
}

std::optional<Deployer> findOvertaker(const CheckoutCode& own, const RunningCode& running) {
  if (running.rollouts.empty() || own.head.id == running.commit.id) return std::nullopt;
  const Deployer& last = running.rollouts.back().by;
  const bool has_run = std::ranges::contains(running.rollouts, own.version, &PastRollout::version);
  const bool is_behind = own.is_ancestor || (has_run && own.head.at < running.commit.at);
  return is_behind && !last.isSameAs(own.by) ? std::optional(last) : std::nullopt;
}

}  // namespace cctl::ops
