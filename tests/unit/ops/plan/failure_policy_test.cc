#include "ops/plan/failure_policy.h"

#include <doctest/doctest.h>

namespace cctl::ops {
namespace {

InstanceId policyInstance(int index) { return {ServiceName("s"), index}; }
HostName policyHost(int index) { return HostName("host" + std::to_string(index)); }

// A plan that replaces four instances that serve, each on its own host.
struct FourReplacements {
  FourReplacements() {
    for (int i = 0; i < 4; ++i) progress.renewed.insert(policyInstance(i));
    progress.before.serving = progress.renewed;
  }
  void succeed(int index) {
    progress.results.started[policyInstance(index)].host = policyHost(index);
  }
  void failWith(int index, Code code) {
    progress.results.failures.push_back(
        failureOf(policyInstance(index), policyHost(index), {code, "it has failed"}));
  }
  // Neither its new process nor its old one starts.
  void lose(int index) {
    failWith(index, Code::kFailed);
    progress.results.down.insert(policyInstance(index));
  }

  Progress progress;
  const FailurePolicy recovery = policyOf(PlanKind::kRollback, {}, {}, true);
};

TEST_CASE("a recovery goes on past a lost host, and past a failure that has cost nothing") {
  FourReplacements plan;
  plan.failWith(0, Code::kUnreachable);
  plan.failWith(1, Code::kFailed);
  CHECK_FALSE(whyPlanEnds(plan.recovery, 0, plan.progress));
  CHECK_FALSE(whyRecoveryStops(plan.recovery, plan.progress));
  CHECK(whyPlanEnds(policyOf(PlanKind::kDeploy), 0, plan.progress));
}

TEST_CASE("a recovery may cost one instance, and only if its target serves") {
  FourReplacements plan;
  plan.lose(0);
  CHECK(whyRecoveryStops(plan.recovery, plan.progress));
  plan.succeed(1);
  CHECK_FALSE(whyRecoveryStops(plan.recovery, plan.progress));
  plan.lose(2);
  CHECK(whyRecoveryStops(plan.recovery, plan.progress));
}

TEST_CASE("only a recovery skips an unfit host by itself, or one that refuses the release") {
  const auto skips = [](const FailurePolicy& policy, Code code) {
    const Error why{code, "it cannot take the release"};
    return hostsToSkip(policy, {{{policyHost(0), why}}, why, true}).has_value();
  };
  const FailurePolicy waived = policyOf(PlanKind::kDeploy, {.skip_unreachable = true});
  CHECK_FALSE(skips(policyOf(PlanKind::kDeploy), Code::kNoSpace));
  CHECK(skips(waived, Code::kNoSpace));
  CHECK_FALSE(skips(waived, Code::kRefused));
  CHECK(skips(policyOf(PlanKind::kDeploy, {}, {}, true), Code::kRefused));
  CHECK_FALSE(skips(policyOf(PlanKind::kMove, {.skip_unreachable = true}), Code::kNoSpace));
}

}  // namespace
}  // namespace cctl::ops
