#include "serve/core/causes.h"

#include <algorithm>

namespace cctl::serve {
namespace {

// A client may need so long to notice that its dependency is back.
constexpr Millis kReconnectsWithin{10'000};

// Direct ones first. Deployed manifests of different times may form a cycle.
std::vector<ServiceName> servedDependencies(const ClusterSnapshot& cluster,
                                            const ServiceName& service) {
  std::vector<ServiceName> all{service};
  for (size_t i = 0; i < all.size(); ++i)
    if (const Manifest* manifest = cluster.manifestOf(all[i]))
      for (const ServiceName& needed : manifest->depends_on)
        if (std::ranges::count(all, needed) == 0) all.push_back(needed);
  std::erase_if(all, [&](const ServiceName& one) {
    const Manifest* manifest = cluster.manifestOf(one);
    return one == service || (manifest != nullptr && (manifest->isTask() || manifest->isJob()));
  });
  return all;
}

bool isUnavailable(const ClusterSummary& summary, const ServiceName& name) {
  if (summary.down_unobserved.contains(name)) return true;
  const auto found = summary.services.find(name);
  if (found == summary.services.end()) return false;
  const ServiceSummary& service = found->second;
  return service.health == ServiceHealth::kStopped ||
         (service.health == ServiceHealth::kDown &&
          std::ranges::none_of(service.instances, [&](const InstanceRow& row) {
            return summary.snapshot->stateOf(row.host) == HostState::kConnecting;
          }));
}

// One whose own dependencies are up.
std::optional<ServiceName> findDownDependency(const ClusterSummary& summary,
                                              const ServiceName& service) {
  const auto is_down = std::bind_front(isUnavailable, std::cref(summary));
  for (const ServiceName& needed : servedDependencies(*summary.snapshot, service))
    if (is_down(needed) &&
        std::ranges::none_of(servedDependencies(*summary.snapshot, needed), is_down))
      return needed;
  return std::nullopt;
}

// Crashes stay listed for a while after they have ended.
std::optional<ServiceName> findReturnedDependency(const ClusterSummary& summary,
                                                  const ClusterProblem& problem) {
  if (problem.kind != ProblemKind::kCrashing) return std::nullopt;
  const ServiceName name(problem.service);
  // The generation that crashes need not stand for its instance, which may be placed elsewhere.
  const auto& rows = summary.services.at(name).rows;
  const auto row = std::ranges::find_if(rows, [&](const InstanceRow& one) {
    return one.index == problem.index && one.host == problem.host && one.keepsCrashing(summary.now);
  });
  if (row == rows.end() || !row->status->last_exit) return std::nullopt;
  const WallTime crashed =
      std::max(row->status->crashes->since, row->status->last_exit->at - kReconnectsWithin);
  for (const ServiceName& needed : servedDependencies(*summary.snapshot, name))
    if (const auto other = summary.services.find(needed);
        other != summary.services.end() && other->second.ready > 0 &&
        std::ranges::all_of(other->second.instances, [&](const InstanceRow& one) {
          return one.condition != Condition::kReady || one.status->since > crashed;
        }))
      return needed;
  return std::nullopt;
}

bool takesDown(const ClusterProblem& problem, const ServiceName& service) {
  return problem.concerns(service.str()) &&
         (problem.kind == ProblemKind::kHost ||
          (problem.kind == ProblemKind::kData && problem.index) || problem.isAboutServing());
}

void blameDependency(const ClusterSummary& summary, const ClusterProblems& all,
                     ClusterProblem& problem) {
  if (const auto down = findDownDependency(summary, ServiceName(problem.service))) {
    problem.blames_dependency = true;
    problem.text += fmt::format("; it depends on {}, which is down", *down);
    std::erase_if(problem.next, [](const NextStep& step) { return step.aim != Aim::kInspect; });
    problem.next.insert(problem.next.begin(), stepOf(Remedy::kSeeDependency, down->str()));
    const auto cause =
        std::ranges::find_if(all, [&](const auto& one) { return takesDown(one, *down); });
    if (cause == all.end()) return;
    problem.caused_by = cause->id();
    if (cause->alert && cause->critical) problem.alert.reset();
  } else if (const auto back = findReturnedDependency(summary, problem)) {
    problem.blames_dependency = true;
    problem.text += fmt::format("; {} has become ready since", *back);
    std::erase_if(problem.next, [](const NextStep& step) { return step.aim == Aim::kUndo; });
    problem.alert.reset();
  }
}

}  // namespace

ClusterProblems groupByCause(const ClusterSummary& summary, ClusterProblems problems) {
  std::map<std::string, ClusterProblems> effects;
  for (ClusterProblem& one : problems) {
    // An instance that is missing or unconfirmed has no logs to read, and needs its own remedy.
    if (one.isAboutServing() && std::ranges::count(one.next, Aim::kInspect, &NextStep::aim) > 0)
      blameDependency(summary, problems, one);
    if (!one.caused_by.empty()) effects[one.caused_by].push_back(one);
  }
  if (effects.empty()) return problems;
  ClusterProblems ordered;
  for (ClusterProblem& one : problems) {
    if (!one.caused_by.empty()) continue;
    ClusterProblems own = std::exchange(effects[one.id()], {});
    ordered.push_back(std::move(one));
    std::ranges::move(own, std::back_inserter(ordered));
  }
  return ordered;
}

}  // namespace cctl::serve
