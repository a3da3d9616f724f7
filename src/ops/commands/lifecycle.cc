#include "ops/commands/lifecycle.h"

#include <algorithm>

#include "model/config/dependency_graph.h"
#include "ops/artifacts/release_source.h"
#include "ops/core/host_settings.h"
#include "ops/engine/sync.h"

namespace cctl::ops {
namespace {

class Lifecycle {
 public:
  Lifecycle(Operation& operation, const LifecycleRequest& request)
      : operation_(operation), request_(request) {}

  Result<LifecycleOutcome> run() {
    const auto before = operation_.runtime().steady();
    const Inventory& inventory = operation_.inventory();
    operation_.fleet.begin(inventory.registry_hosts, Need::kStarted);
    CCTL_TRY(const std::set<ServiceName> services, mentioned());
    CCTL_CHECK(choose(services));
    // All of a host that has nothing: a play that goes from host to host goes on.
    if (isNothing())
      operation_.events.warning(request_.host->str(), "nothing of this cluster is placed there");
    operation_.fleet.begin(allHosts(inventory), Need::kStarted);
    CCTL_CHECK(connect());
    CCTL_CHECK(request_.dry_run ? onlyLook() : actOnAll());
    for (const ServiceName& service : inOrder(services)) {
      const Selection& chosen = chosen_.at(service);
      outcome_.selected.insert(outcome_.selected.end(), chosen.placed.begin(), chosen.placed.end());
      outcome_.held.insert(outcome_.held.end(), chosen.held.begin(), chosen.held.end());
    }
    outcome_.took = std::chrono::duration_cast<Millis>(operation_.runtime().steady() - before);
    return std::move(outcome_);
  }

 private:
  Result<std::set<ServiceName>> mentioned() const {
    for (const Target& target : request_.targets)
      CCTL_CHECK(operation_.inventory().service(target.service.str()));
    std::set<ServiceName> services;
    for (const auto& [service, manifest] : operation_.inventory().services)
      if (request_.selector().mentions(service)) services.insert(service);
    return services;
  }

  // By what is wanted now; what was chosen of other services stays.
  Result<void> choose(const std::set<ServiceName>& services) {
    for (const ServiceName& service : services) {
      CCTL_TRY(const Desired desired, readDesired(operation_.registers, service));
      is_deployed_ = is_deployed_ || !desired.placement.empty();
      chosen_[service] =
          selectPlaced(request_.selector(), operation_.inventory(), service, desired);
      for (const Placed& placed : chosen_[service].homeless)
        warnOfLeftHost(placed, desired.held.contains(placed.instance.index));
    }
    if (isNothing() && !request_.targets.empty())
      return fail(Code::kUsage, "{}", nothingSelected());
    return {};
  }

  void warnOfLeftHost(const Placed& placed, bool is_held) {
    if (told_gone_.insert(placed).second)
      operation_.events.warning(
          placed.instance.text(),
          fmt::format(
              "skipped: {} is no host of this inventory; {}", placed.host,
              is_held ? fmt::format("'clusterctl migrate {}' starts it elsewhere", placed.instance)
                      : fmt::format("'clusterctl apply {}' gives it up or starts it "
                                    "elsewhere",
                                    placed.instance.service)));
  }

  bool isNothing() const {
    return std::all_of(chosen_.begin(), chosen_.end(),
                       [](const auto& one) { return one.second.empty(); });
  }

  Result<void> connect() {
    std::set<HostName> concerned;
    for (const auto& [service, chosen] : chosen_)
      for (const Placed& placed : chosen.placed) concerned.insert(placed.host);
    const std::vector<HostName> hosts(concerned.begin(), concerned.end());
    const size_t may_miss = request_.skip_unreachable ? kAnyNumber : 0;
    CCTL_TRY(ConcernedHosts usable, awaitConcerned(operation_, hosts, may_miss));
    if (request_.action == Action::kStart || request_.action == Action::kRestart) {
      // An older shim makes way before it starts something, as it does for a deploy.
      std::vector<HostName> connected;
      for (const HostConnection* host : usable.connected) connected.push_back(host->name);
      operation_.fleet.begin(connected, Need::kPlaced);
      CCTL_TRY(usable, awaitConcerned(operation_, hosts, may_miss));
    }
    connected_ = std::move(usable.connected);
    outcome_.skipped = std::move(usable.skipped);
    return {};
  }

  std::string nothingSelected() const {
    const std::string target = request_.targets.front().text();
    if (request_.host) return fmt::format("{} has no instance on {}", target, *request_.host);
    if (!told_gone_.empty())
      return fmt::format("{} has no instance on a host that is left", target);
    if (is_deployed_)
      return fmt::format("there is no {}; see 'clusterctl status {}'", target,
                         request_.targets.front().service);
    return fmt::format("{} is not deployed; deploy it with '{}'", target,
                       deployCommandFor(operation_.inventory(), request_.targets.front().service));
  }

  Result<void> onlyLook() {
    const std::set<ServiceName> services = reachable();
    CCTL_CHECK(checkUnlocked(operation_, services, request_.lock_wait));
    for (const ServiceName& service : inOrder(services))
      CCTL_CHECK(predictAction(operation_, request_, service, reachableOf(service), stoppedFirst(),
                               outcome_));
    return {};
  }

  // Dependants are stopped before what they need.
  std::set<InstanceId> stoppedFirst() const {
    std::set<InstanceId> stopped;
    if (request_.action != Action::kStop) return stopped;
    for (const ServiceName& service : reachable())
      for (const Placed& placed : reachableOf(service)) stopped.insert(placed.instance);
    return stopped;
  }

  // Who starts first is who others depend on; who stops first, who depends on others.
  std::vector<ServiceName> inOrder(const std::set<ServiceName>& services) const {
    const ServiceMap& all = operation_.inventory().services;
    return request_.action == Action::kStop ? stopOrder(all, services) : startOrder(all, services);
  }

  std::vector<Placed> reachableOf(const ServiceName& service) const {
    std::vector<Placed> reachable = chosen_.at(service).placed;
    std::erase_if(reachable, [this](const Placed& placed) {
      return std::find(outcome_.skipped.begin(), outcome_.skipped.end(), placed.host) !=
             outcome_.skipped.end();
    });
    return reachable;
  }

  // The services that something can be done to. A stop is also recorded for skipped hosts.
  std::set<ServiceName> reachable() const {
    std::set<ServiceName> services;
    for (const auto& [service, chosen] : chosen_)
      if (!(request_.action == Action::kStop ? chosen.placed : reachableOf(service)).empty())
        services.insert(service);
    return services;
  }

  Result<void> actOnAll() {
    const std::set<ServiceName> services = reachable();
    ChangeRequest change{std::string(actionName(request_.action)), services, request_.lock_wait,
                         ""};
    const bool only_signals =
        request_.action == Action::kReload || request_.action == Action::kSignal;
    if (!only_signals) change.hosts = connected_;
    // A shim that does not run tells no readers.
    const std::set<HostName> with_views = operation_.inventory().hostsWithViews();
    const std::vector<HostName> viewing(with_views.begin(), with_views.end());
    if (!only_signals) operation_.fleet.begin(viewing, Need::kPlaced);
    operation_.reached("lock");
    const auto work = [&](Change& begun) -> Result<ChangeEnd> {
      // Somebody else may have moved, stopped or started them before we had the lock, or
      // was killed at it: then it is done to what clients were sent to.
      for (const ServiceName& service : services)
        CCTL_CHECK(recoverBeforeAction(operation_, begun.lease(service)));
      CCTL_CHECK(choose(services));
      CCTL_CHECK(connect());
      // Those that were mended in the inventory must not hold this back.
      if (!only_signals) pushHostSettings(operation_, viewing);
      return actInOrder(begun, inOrder(services));
    };
    CCTL_TRY(const Changed changed, runTransaction(operation_, change, work));
    // Whoever takes a lock over puts in order what its holder left, also where a signal was all.
    if (only_signals && changed.taken_over.empty()) return {};
    operation_.reached("tell hosts");
    outcome_.propagation = syncAfterChange(operation_, changed);
    return {};
  }

  // Each is ready (or down) before the next begins; after a failure those behind it are left alone.
  Result<ChangeEnd> actInOrder(Change& change, const std::vector<ServiceName>& order) {
    for (const ServiceName& service : order) {
      const std::vector<Placed> placed = reachableOf(service);
      if (request_.action == Action::kStart) {
        CCTL_TRY(const auto down, keptDown(operation_, service, placed, outcome_.failures));
        outcome_.failures.insert(outcome_.failures.end(), down.begin(), down.end());
        if (!down.empty()) continue;
      }
      if ((request_.action == Action::kStop ? chosen_.at(service).placed : placed).empty()) {
        change.finish(service, {Ending::kDone, "nothing was left to do once it had the lock"});
        continue;
      }
      const Manifest& manifest = operation_.inventory().services.at(service);
      const size_t failures = outcome_.failures.size();
      auto done = actOnService(operation_, request_, manifest, chosen_.at(service).placed,
                               change.lease(service), outcome_);
      if (!done) outcome_.error = done.error();
      if (outcome_.failures.size() > failures)
        change.finish(service, {Ending::kFailed, outcome_.failures.back().problem});
      else
        change.finish(service, ChangeEnd::of(outcome_.error));
      if (!done || (!outcome_.failures.empty() && request_.action != Action::kStart)) break;
    }
    const bool nothing_done = outcome_.done.empty() && outcome_.failures.empty();
    if (outcome_.error && outcome_.error->code == Code::kCancelled)
      outcome_.error->message =
          nothing_done
              ? "interrupted: the step in progress was rolled back, and no further step was started"
              : "interrupted: completed steps stay in effect; run the same command again for the "
                "rest";
    if (outcome_.error && nothing_done) return fail(*outcome_.error);
    return ChangeEnd{Ending::kFailed, "not begun: a service before it failed"};
  }

  Operation& operation_;
  const LifecycleRequest& request_;
  std::vector<HostConnection*> connected_;  // of the hosts concerned
  std::map<ServiceName, Selection> chosen_;
  LifecycleOutcome outcome_;
  bool is_deployed_ = false;    // one of the services asked for
  std::set<Placed> told_gone_;  // warned of
};

}  // namespace

std::string_view actionName(Action action) {
  switch (action) {
    case Action::kStart:
      return "start";
    case Action::kStop:
      return "stop";
    case Action::kRestart:
      return "restart";
    case Action::kReload:
      return "reload";
    case Action::kSignal:
      break;
  }
  return "signal";
}

Result<LifecycleOutcome> lifecycle(Operation& operation, const LifecycleRequest& request) {
  return Lifecycle(operation, request).run();
}

Result<std::vector<InstanceFailure>> keptDown(Operation& operation, const ServiceName& service,
                                              const std::vector<Placed>& placed,
                                              const std::vector<InstanceFailure>& failures) {
  const std::vector<ServiceName>& needed = operation.inventory().services.at(service).depends_on;
  std::vector<InstanceFailure> down;
  for (const InstanceFailure& failure : failures) {
    if (std::find(needed.begin(), needed.end(), failure.id.service) == needed.end()) continue;
    CCTL_TRY(const ServiceEndpoints published,
             readEndpoints(operation.registers, failure.id.service));
    if (std::any_of(published.endpoints.begin(), published.endpoints.end(),
                    [](const Endpoint& one) { return one.state == EndpointState::kReady; }))
      continue;
    const std::string why = fmt::format("not started: it needs {}, of which {} is not ready",
                                        failure.id.service, failure.id);
    for (const Placed& one : placed) down.push_back({one.instance, one.host, why, "", {}, false});
    break;
  }
  return down;
}

}  // namespace cctl::ops
