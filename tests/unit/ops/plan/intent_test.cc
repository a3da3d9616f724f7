#include "ops/plan/intent.h"

#include <doctest/doctest.h>

#include "ops/plan/dependent_plan.h"
#include "ops/plan/desired_edits.h"

namespace cctl::ops {
namespace {

// web/0 on host0 and web/1 on host1, both ready and published.
struct TwoInstances {
  TwoInstances() {
    manifest.service = snapshot.service = ServiceName("web");
    snapshot.desired.version = "1";
    snapshot.desired.spec_digest = "spec";
    for (const int index : {0, 1}) {
      const HostName host("host" + std::to_string(index));
      protocol::InstanceStatus status;
      status.service = "web";
      status.index = index;
      status.generation = 1;
      status.current = status.wanted = true;
      status.state = protocol::InstanceState::kReady;
      snapshot.hosts[host].instances = {status};
      snapshot.desired.placement[index] = host.str();
      snapshot.published.push_back(snapshot.endpointFor(host, status));
    }
  }

  Planned plan(Action action, const std::vector<HostName>& skipped = {}) const {
    Intent intent{action, {nullptr, &manifest}, placementOf(snapshot.service, snapshot.desired)};
    intent.skipped = skipped;
    return {intent, snapshot, planChange(snapshot, intent)};
  }

  Manifest manifest;
  Snapshot snapshot;
};

// Each step that has items, with their number.
std::string stepsWithCounts(const Plan& plan) {
  std::string text;
  for (const Wave& wave : plan.waves)
    for (const Step& step : wave.steps)
      if (!isEmpty(step))
        text += fmt::format("{}:{} ", stepName(step),
                            std::visit([](const auto& one) { return one.items.size(); }, step));
  return text;
}

TEST_CASE("intent: a stop withdraws and records what is on a skipped host, and a start leaves it") {
  const TwoInstances web;
  const std::vector<HostName> skipped = {HostName("host1")};
  CHECK(stepsWithCounts(web.plan(Action::kStop, skipped).plan) ==
        "withdraw:2 drain:1 hold:2 stop:1 ");
  CHECK(stepsWithCounts(web.plan(Action::kStart, skipped).plan) == "let go:1 start:1 publish:1 ");
}

TEST_CASE("intent: a removal commits only without an error, and keeps the hosts that it missed") {
  const TwoInstances web;
  const Planned removal = web.plan(Action::kRemove, {HostName("host1")});
  CHECK(predictEndpoints(removal) == EndpointStages{{}});
  PlanOutcome outcome;
  Desired desired = web.snapshot.desired;
  commitChange(removal, outcome, {}).value_or(recordSkips({})).apply(desired);
  CHECK(desired.placement == std::map<int, std::string>{{1, "host1"}});
  CHECK(desired.spec_digest.empty());
  outcome.error = Error{Code::kCancelled, "interrupted"};
  CHECK(!commitChange(removal, outcome, {}));
}

TEST_CASE("intent: a dependent instance is withdrawn for its restart only while another serves") {
  TwoInstances web;
  const StaleInstance first{{{web.snapshot.service, 0}, HostName("host0"), 1, true}};
  const ReconfigureStep step{{first}, OnChange::kRestart};
  CHECK(stepsWithCounts(planReconfigure(web.snapshot, {}, step)) ==
        "withdraw:1 drain:1 reconfigure:1 publish:1 ");
  CHECK(checkOthersServe(web.snapshot, {}, OnChange::kRestart, {first}, {}));
  web.snapshot.hosts.at(HostName("host1")).instances.front().state =
      protocol::InstanceState::kFailed;
  CHECK(stepsWithCounts(planReconfigure(web.snapshot, {}, step)) == "reconfigure:1 publish:1 ");
  CHECK(!checkOthersServe(web.snapshot, {}, OnChange::kRestart, {first}, {}));
}

}  // namespace
}  // namespace cctl::ops
