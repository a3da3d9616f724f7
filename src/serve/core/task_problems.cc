#include "serve/core/task_problems.h"

#include "ops/advice/remedies.h"
#include "ops/state/task_run.h"

namespace cctl::serve {
namespace {

const ops::TaskRun* taskRunOf(const ClusterSummary& summary, const ServiceName& name) {
  const ServiceSummary& service = summary.services.at(name);
  if (service.view != nullptr)
    return ops::currentTaskRun(service.view->desired,
                               service.instances.empty() ? nullptr : service.instances[0].status);
  const auto first = summary.snapshot->first_task_runs.find(name);
  return first != summary.snapshot->first_task_runs.end() ? &first->second : nullptr;
}

}  // namespace

ClusterProblems taskProblemsOf(const ClusterSummary& summary, const ServiceName& name) {
  if (!summary.snapshot->inventory->hasService(name)) return {};
  const ops::TaskRun* run = taskRunOf(summary, name);
  if (run == nullptr || run->failure.empty()) return {};
  ops::Remedies next = ops::forDueHooks(factsOf(summary, name), Version(run->version));
  next.front().label = "Run it again";
  next.insert(next.begin(), stepOf(Remedy::kReadLogs, name.str()));
  return {{.kind = ProblemKind::kInstance,
           .text = fmt::format("the task of version {} failed: {}", run->version, run->failure),
           .host = run->host,
           .service = name.str(),
           .since = run->started,
           .next = std::move(next)}};
}

}  // namespace cctl::serve
