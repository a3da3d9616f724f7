#include "ops/commands/without_quorum.h"

#include <algorithm>

#include "ops/core/probe.h"
#include "ops/engine/effects.h"
#include "ops/engine/executor.h"

namespace cctl::ops {
namespace {

class WithoutQuorum {
 public:
  WithoutQuorum(Operation& operation, const LifecycleRequest& request)
      : operation_(operation), request_(request) {}

  Result<LifecycleOutcome> run() {
    const auto before = operation_.runtime().steady();
    CCTL_CHECK(find());
    if (!request_.dry_run)
      if (auto done = actOnAll(); !done) outcome_.error = done.error();
    outcome_.took = std::chrono::duration_cast<Millis>(operation_.runtime().steady() - before);
    return std::move(outcome_);
  }

 private:
  Result<void> find() {
    const std::vector<HostName> hosts =
        request_.host ? std::vector{*request_.host} : allHosts(operation_.inventory());
    operation_.fleet.begin(hosts, Need::kShim);
    CCTL_TRY(const ConcernedHosts usable, awaitConcerned(operation_, hosts, kAnyNumber));
    outcome_.skipped = usable.skipped;
    Statuses reports;
    for (const auto& [host, report] : probeAll(operation_, usable.connected, "")) {
      if (report) {
        reports[host] = report->instances;
        continue;
      }
      if (report.error().code == Code::kCancelled) return fail(report.error());
      operation_.events.warning(host.str(), "left out: " + report.error().message);
      outcome_.skipped.push_back(host);
    }
    const Selection selection = selectReported(request_.selector(), reports);
    if (request_.action != Action::kStop && !selection.ambiguous.empty())
      return fail(Code::kRefused,
                  "{} is on several hosts after an interrupted move, and only one may run it; name "
                  "that one with --host",
                  *selection.ambiguous.begin());
    outcome_.selected = selection.placed;
    outcome_.held = selection.held;
    if (!selection.empty()) return {};
    return fail(outcome_.skipped.empty() ? Code::kUsage : Code::kUnreachable,
                "no host that answers has anything of that");
  }

  Result<void> actOnAll() {
    for (const Placed& placed : outcome_.selected) {
      if (operation_.isCancelled()) return fail(Code::kCancelled, "interrupted");
      auto failure = act(placed);
      if (!failure && failure.error().code == Code::kCancelled)
        return fail(Code::kCancelled, "interrupted: {} may still {} {}", placed.host,
                    actionName(request_.action), placed.instance);
      if (!failure)
        outcome_.failures.push_back(failureOf(placed.instance, placed.host, failure.error()));
      else if (*failure)
        outcome_.failures.push_back(std::move(**failure));
      else
        noteDone(placed);
      if (isBudgetSpent(placed.instance.service)) break;
    }
    return {};
  }

  // As with the registry, a restart that fails is not carried to those that serve.
  bool isBudgetSpent(const ServiceName& service) const {
    if (request_.action != Action::kRestart) return false;
    const ServiceMap& services = operation_.inventory().services;
    const auto manifest = services.find(service);
    const int most = manifest == services.end() ? 0 : manifest->second.upgrade.max_failures;
    return std::count_if(outcome_.failures.begin(), outcome_.failures.end(),
                         [&](const InstanceFailure& failure) {
                           return failure.id.service == service && !failure.unreachable;
                         }) > most;
  }

  void noteDone(const Placed& placed) {
    outcome_.done.push_back(placed.instance);
    operation_.events.step(
        placed.instance.text(),
        fmt::format("{} on {}, without the registry", actionName(request_.action), placed.host));
  }

  Result<std::optional<InstanceFailure>> act(const Placed& placed) {
    const Manifest manifest = manifestOrStandIn(operation_.inventory(), placed.instance.service);
    const OldGeneration current{placed.instance, placed.host};
    const Step step = request_.action == Action::kStop    ? Step(HoldStep{{placed}})
                      : request_.action == Action::kStart ? Step(StartExistingStep{{current}})
                                                          : Step(RestartStep{{current}});
    const Progress progress =
        execute({operation_, {&operation_.inventory(), &manifest}}, planOf({step}));
    if (progress.error) return fail(*progress.error);
    if (progress.results.failures.empty()) return std::nullopt;
    return progress.results.failures.front();
  }

  Operation& operation_;
  const LifecycleRequest& request_;
  LifecycleOutcome outcome_;
};

}  // namespace

Result<LifecycleOutcome> lifecycleWithoutQuorum(Operation& operation,
                                                const LifecycleRequest& request) {
  return WithoutQuorum(operation, request).run();
}

}  // namespace cctl::ops
