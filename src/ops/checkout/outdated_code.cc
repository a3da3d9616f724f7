#include "ops/checkout/outdated_code.h"

#include <algorithm>

#include "ops/checkout/outdated.h"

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
  const bool is_replaced = has_run && own.head.at < running.commit.at;
  const CheckoutFacts facts{.part = CheckoutPart::kCode,
                            .content = is_replaced ? ContentAge::kReplaced : ContentAge::kNew,
                            .is_same_operator = last.isSameAs(own.by),
                            .is_behind = [&] { return own.is_ancestor; }};
  return judgeCheckout(facts) == CheckoutVerdict::kOutdated ? std::optional(last) : std::nullopt;
}

}  // namespace cctl::ops
