#include "serve/core/traffic_problems.h"

#include <algorithm>

#include "ops/core/proxy_counts.h"
#include "ops/plan/restore_advice.h"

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
    if (report.errors.contains(name_.str())) addErrors(report.errors.at(name_.str()));
    return std::move(found_);
  }

 private:
  const ops::Desired& desired() const { return service_.view->desired; }
  // The processes of an application change their version together.
  ServiceName application() const { return cluster_.inventory->applicationOf(name_); }
  NextStep rollBack() const { return serviceStep("Roll back", "rollback", {application(), {}}); }
  NextStep readLogs(std::optional<int> index) const {
    return commandStep("Read the logs", "logs " + Target{name_, index}.text());
  }

  // Null unless the instance is ready, and published as that.
  const InstanceRow* servingAt(const Endpoint& endpoint) const {
    const auto row = std::ranges::lower_bound(service_.instances, endpoint.instance.index, {},
                                              &InstanceRow::index);
    const bool serves = endpoint.state == EndpointState::kReady &&
                        row != service_.instances.end() && row->index == endpoint.instance.index &&
                        row->condition == Condition::kReady;
    return serves ? &*row : nullptr;
  }

  // The proxy's last reading may be older than an instance that has just started.
  void addDeadRoutes(const ops::DeadRoutes& dead) {
    if (std::ranges::none_of(service_.view->endpoints.endpoints, [&](const Endpoint& one) {
          const InstanceRow* row = servingAt(one);
          return row != nullptr && summary_.now - row->status->since >= ops::kRouteDeadAfter;
        }))
      return;
    found_.push_back(
        {.kind = "route",
         .critical = true,
         .text = fmt::format("the proxy can use no instance for {}; check the route's `port` and "
                             "`protocol`, the firewall, and whether the program hangs",
                             fmt::join(dead.routes, ", ")),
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
    if (endpoint == endpoints.end() || servingAt(*endpoint) == nullptr) return;
    const std::optional<int> index = endpoint->instance.index;
    if (std::ranges::count(found_, index, &ClusterProblem::index) > 0) return;  // by another port
    const auto& open = desired().targets.open;
    const bool is_canary = desired().waitsAfterCanary() && open && open->canaries.contains(*index);
    found_.push_back(
        {.kind = "errors",
         .text =
             outlier.text + (is_canary ? "; it is the canary of " + desired().unfinished() : ""),
         .host = endpoint->host.str(),
         .service = name_.str(),
         .index = index,
         .next = is_canary ? std::vector{rollBack(), readLogs(index)}
                           : std::vector{readLogs(index),
                                         serviceStep("Restart", "restart", {name_, index})}});
    if (!outlier.is_certain) found_.back().alert.reset();
  }

  bool hasMigration() const {
    return std::ranges::any_of(cluster_.inventory->processesOf(application()),
                               [&](const ServiceName& process) {
                                 const Manifest* manifest = cluster_.manifestOf(process);
                                 return manifest != nullptr && manifest->hooks.pre_deploy;
                               });
  }

  std::optional<ServiceName> downDependency() const {
    const Manifest* manifest = cluster_.manifestOf(name_);
    for (const ServiceName& needed :
         manifest != nullptr ? manifest->depends_on : std::vector<ServiceName>())
      if (const auto other = summary_.services.find(needed);
          other != summary_.services.end() && other->second.health == ServiceHealth::kDown)
        return needed;
    return std::nullopt;
  }

  void addErrors(const ops::RouteErrors& errors) {
    std::vector<NextStep> next = {readLogs(std::nullopt)};
    std::string text = errors.text;
    if (const std::optional<ServiceName> cause = downDependency()) {
      text += fmt::format("; it depends on {}, which is down", *cause);
      next.insert(next.begin(), commandStep("See that service", "status " + cause->str()));
    } else if (errors.follows_restore && hasMigration()) {
      const bool lacks_host = std::ranges::any_of(
          cluster_.hosts, [](const auto& one) { return one.second->state != HostState::kUp; });
      next.insert(next.begin(), commandStep("Run its migration again",
                                            ops::repeatHooksCommand(application(), desired()) +
                                                (lacks_host ? " --skip-unreachable" : "")));
    } else if (!errors.precedes_change &&
               (desired().good.size() > 1 || desired().waitsAfterCanary())) {
      next.insert(errors.follows_deploy ? next.begin() : next.end(), rollBack());
    }
    found_.push_back({"errors", errors.critical, text, "", name_.str(), std::nullopt, errors.since,
                      std::move(next)});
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
