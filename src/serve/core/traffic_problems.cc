#include "serve/core/traffic_problems.h"

#include <algorithm>

#include "model/config/master_service.h"
#include "ops/ingress/proxy_counts.h"

namespace cctl::serve {
namespace {

class TrafficProblems {
 public:
  TrafficProblems(const ClusterSummary& summary, const ServiceName& name)
      : summary_(summary), name_(name), service_(summary.services.at(name)) {}

  ClusterProblems find() {
    // A service without a ready instance has its own problem, or was stopped on purpose.
    if (service_.view == nullptr || service_.ready == 0) return {};
    const ops::IngressReport& report = *cluster_.ingress;
    for (const ops::DeadRoutes& dead : report.dead)
      if (dead.service == name_.str()) addDeadRoutes(dead);
    for (const ops::Outlier& outlier : report.outliers)
      if (outlier.service == name_.str()) addOutlier(outlier);
    // If all stand out, they were compared with instances that are gone.
    const auto is_outlier = [](const ClusterProblem& one) { return one.index.has_value(); };
    if (std::ranges::count_if(found_, is_outlier) >= service_.ready)
      std::erase_if(found_, is_outlier);
    if (report.errors.contains(name_.str())) addErrors(report.errors.at(name_.str()));
    if (hasPeak())
      for (ClusterProblem& one : found_)
        adviseNoChange(one, report.peaks.at(name_.str()) + ", so it may need more instances");
    return std::move(found_);
  }

 private:
  const ops::Desired& desired() const { return service_.view->desired; }
  ops::ServiceFacts facts() const { return factsOf(summary_, name_); }
  NextStep readLogs(std::optional<int> index) const {
    return stepOf(Remedy::kReadLogs, Target{name_, index}.text());
  }

  bool hasPeak() const { return cluster_.ingress->peaks.contains(name_.str()); }

  // For a problem that gives no reason to restart or to roll back.
  void adviseNoChange(ClusterProblem& problem, const std::string& why) const {
    problem.text += "; " + why;
    problem.next = {readLogs(problem.index)};
  }

  // The proxy's last reading may be older than an instance that has just started.
  void addDeadRoutes(const ops::DeadRoutes& dead) {
    // `serve.route` leads nowhere until there are masters.
    if (name_.str() == kIngressService && cluster_.master.leader.empty() &&
        !cluster_.services.contains(ServiceName(kMasterService)))
      return;
    if (std::ranges::none_of(service_.instances, [&](const InstanceRow& row) {
          return row.serves && summary_.now - row.status->since >= ops::kRouteDeadAfter;
        }))
      return;
    found_.push_back(
        {.kind = ProblemKind::kRoute,
         .critical = true,
         .text = fmt::format("the proxy can use no instance for {}{}", fmt::join(dead.routes, ", "),
                             hasPeak() ? ""
                                       : "; check the route's `port` and `protocol`, the firewall, "
                                         "and whether the program hangs"),
         .host = dead.proxy,
         .service = name_.str(),
         .next = {readLogs(std::nullopt)}});
  }

  void addOutlier(const ops::Outlier& outlier) {
    const std::vector<Endpoint>& endpoints = service_.view->endpoints.endpoints;
    const auto endpoint = std::ranges::find_if(endpoints, [&](const Endpoint& one) {
      return std::ranges::any_of(one.ports, [&](const auto& port) {
        return ops::serverAddress(one.address, port.second) == outlier.address;
      });
    });
    if (endpoint == endpoints.end()) return;
    const std::optional<int> index = endpoint->instance.index;
    const auto row = std::ranges::find(service_.instances, *index, &InstanceRow::index);
    if (row == service_.instances.end() || !row->serves) return;
    if (std::ranges::count(found_, index, &ClusterProblem::index) > 0) return;  // by another port
    const ops::OpenChange open = ops::openChangeOf(desired());
    const bool is_canary = open.kind == ops::OpenKind::kCanary && open.isCanary(*index);
    // Only a canary runs something else than its peers.
    ops::Remedies next = ops::forFailure(facts(), index);
    std::erase_if(next, [&](const NextStep& step) {
      return step.aim == (is_canary ? Aim::kRepair : Aim::kUndo);
    });
    if (is_canary) std::ranges::reverse(next);
    found_.push_back({.kind = ProblemKind::kErrors,
                      .text = outlier.text +
                              (is_canary ? "; it is the canary of " + desired().unfinished() : ""),
                      .host = endpoint->host.str(),
                      .service = name_.str(),
                      .index = index,
                      .next = std::move(next)});
    if (outlier.is_certain) return;
    found_.back().alert.reset();
    found_.back().next = {readLogs(index)};
  }

  bool hasMigration() const {
    return std::ranges::any_of(cluster_.inventory->processesOf(facts().application()),
                               [&](const ServiceName& process) {
                                 const Manifest* manifest = cluster_.manifestOf(process);
                                 return manifest != nullptr && manifest->hooks.pre_deploy;
                               });
  }

  void addErrors(const ops::RouteErrors& errors) {
    const bool lacks_migration = errors.follows_restore && hasMigration();
    ops::Remedies next;
    if (lacks_migration) {
      next = ops::forDueHooks(facts());
      next.front().label = "Run its migration again, if that is sound";
    }
    if (lacks_migration || !errors.precedes_change) next.append_range(ops::forBadChange(facts()));
    // Only the operator knows whether the restore has undone a sound migration or a bad one.
    next.insert(errors.follows_deploy && !lacks_migration ? next.end() : next.begin(),
                readLogs(std::nullopt));
    found_.push_back({ProblemKind::kErrors, errors.critical, errors.text, "", name_.str(),
                      std::nullopt, errors.since, std::move(next)});
    if (!errors.is_ongoing && !lacks_migration)
      adviseNoChange(found_.back(), "no request has failed in the last 30s");
  }

  const ClusterSummary& summary_;
  const ClusterSnapshot& cluster_ = *summary_.snapshot;
  const ServiceName& name_;
  const ServiceSummary& service_;
  ClusterProblems found_;
};

}  // namespace

ClusterProblems trafficProblemsOf(const ClusterSummary& summary, const ServiceName& name) {
  return TrafficProblems(summary, name).find();
}

}  // namespace cctl::serve
