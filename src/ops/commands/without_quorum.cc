// `start`, `stop` and `restart` with `--without-quorum`.
#include "ops/commands/lifecycle.h"
#include "ops/core/probe.h"
#include "ops/engine/executor.h"
#include "ops/rendering/deployed.h"

namespace cctl::ops {
namespace {

Result<LifecycleOutcome> selectOnHosts(Operation& operation, const LifecycleRequest& request) {
  const std::vector<HostName> hosts =
      request.host ? std::vector{*request.host} : allHosts(operation.inventory());
  operation.fleet.begin(hosts, Need::kShim);
  CCTL_TRY(const ConcernedHosts usable, awaitConcerned(operation, hosts, kAnyNumber));
  LifecycleOutcome outcome;
  outcome.skipped = usable.skipped;
  Statuses reports;
  for (const auto& [host, report] : probeAll(operation, usable.connected, "")) {
    if (report) {
      reports[host] = report->instances;
      continue;
    }
    if (report.error().code == Code::kCancelled) return fail(report.error());
    operation.events.warning(host.str(), "skipped: " + report.error().message);
    outcome.skipped.push_back(host);
  }
  const Selection selection = selectReported(request.selector(), reports);
  if (request.action != Action::kStop && !selection.ambiguous.empty())
    return fail(Code::kRefused,
                "{} is on several hosts after an interrupted move, and only one may run it; name "
                "that one with --host",
                *selection.ambiguous.begin());
  if (selection.empty())
    return fail(outcome.skipped.empty() ? Code::kUsage : Code::kUnreachable,
                "no host that answers has anything of that");
  outcome.selected = selection.placed;
  outcome.held = selection.held;
  return outcome;
}

// One instance after the other. As with the registry, a restart ends where its budget is spent.
Result<void> actOnEach(Operation& operation, Action action, LifecycleOutcome& outcome) {
  std::map<ServiceName, int> failed;
  for (const auto& [id, host] : outcome.selected) {
    if (operation.isCancelled()) return fail(Code::kCancelled, "interrupted");
    const Intent intent{.action = action,
                        .setting = plainSetting(operation, id.service),
                        .instances = {{id, host}},
                        .without_quorum = true};
    const Progress progress =
        execute({operation, Unfenced::kWithoutQuorum, intent.setting}, planChange({}, intent));
    if (progress.error)
      return fail(progress.error->code, "{}: {} may still {} {}", progress.error->message, host,
                  actionName(action), id);
    outcome.failures.append_range(progress.results.failures);
    if (progress.results.failures.empty()) {
      outcome.done.push_back(id);
      operation.events.step(
          id.text(), fmt::format("{} on {}, without the registry", actionName(action), host));
    } else if (action == Action::kRestart && !outcome.failures.back().unreachable &&
               ++failed[id.service] > intent.manifest().upgrade.max_failures) {
      break;
    }
  }
  return {};
}

}  // namespace

Result<LifecycleOutcome> lifecycleWithoutQuorum(Operation& operation,
                                                const LifecycleRequest& request) {
  const Timer timer(operation.runtime());
  CCTL_TRY(LifecycleOutcome outcome, selectOnHosts(operation, request));
  if (!request.dry_run)
    if (auto done = actOnEach(operation, request.action, outcome); !done)
      outcome.error = done.error();
  outcome.took = timer.elapsed();
  return outcome;
}

}  // namespace cctl::ops
