#include "serve/master/service_monitor.h"

#include <algorithm>

#include "ops/state/task_run.h"

namespace cctl::serve {
namespace {

constexpr Millis kReadAllEvery{30'000};
constexpr Millis kRetryRead{500};
// Hosts do not report the desired state, which a command writes after its last request.
constexpr Millis kFollowUp{1'000};
// Only health is urgent. A burst of visits shares one search for the other differences.
constexpr Millis kConsiderAfter{200};

}  // namespace

void ServiceMonitor::revisit(const ServiceName& service, Millis delay) {
  visitIn(service, delay);
  context_.quick_jobs.post("follow " + service.str(), delay + kFollowUp,
                           [this, service] { visitIn(service, Millis(0)); });
}

void ServiceMonitor::visitIn(const ServiceName& service, Millis delay) {
  context_.quick_jobs.post("service " + service.str(), delay, [this, service] { visit(service); });
}

void ServiceMonitor::visit(const ServiceName& service) {
  const Result<std::optional<Millis>> again = readAndCommit(service);
  if (!again) return visitIn(service, kRetryRead);
  if (*again) visitIn(service, **again);
  repairs_.consider(service, kConsiderAfter);
}

Result<std::optional<Millis>> ServiceMonitor::readAndCommit(const ServiceName& name) {
  // Before the registry, so that a concurrent change cannot put a host ahead.
  const uint64_t on_hosts = context_.pusher.highestOnHosts(name);
  ServiceView service;
  CCTL_TRY(service.desired, ops::readDesired(context_.registers, name));
  const std::shared_ptr<const ServiceView> known = context_.model.service(name);
  CCTL_TRY(service.endpoints, known
                                  ? ops::rereadEndpoints(context_.registers, name, known->endpoints)
                                  : ops::readEndpoints(context_.registers, name));
  record(name, service);
  // Hosts keep the endpoints of a service that a new or a recovered registry does not have.
  context_.model.setNewerOnHosts(
      name, service.endpoints.revision > 0 && on_hosts > service.endpoints.revision);
  std::optional<Millis> again;
  if (!service.desired.rolling_to.empty()) again = kFollowUp;
  CCTL_TRY(const Repairs::Again recheck, repairs_.publishHealth(name, service));
  return recheck ? std::min(*recheck, again.value_or(Millis::max())) : again;
}

void ServiceMonitor::record(const ServiceName& name, ServiceView service) {
  context_.pusher.offer(name, service.endpoints);
  const std::lock_guard lock(recording_);
  const std::shared_ptr<const ServiceView> known = context_.model.service(name);
  if (known) {
    const bool has_desired = service.desired.revision > known->desired.revision;
    const bool has_endpoints = service.endpoints.revision > known->endpoints.revision;
    if (!has_desired && !has_endpoints) return;
    if (!has_desired) service.desired = known->desired;
    if (!has_endpoints) service.endpoints = known->endpoints;
  }
  if (!service.desired.version.empty() || !service.desired.placement.empty())
    context_.model.setService(name, std::move(service));
  else if (known)
    context_.model.setService(name, std::nullopt);
}

void ServiceMonitor::refresh() {
  context_.quick_jobs.post("all services", Millis(0), [this] { readAllOrRetry(); });
}

void ServiceMonitor::readAllOrRetry() {
  context_.quick_jobs.post("all services", kReadAllEvery, [this] { readAllOrRetry(); });
  if (readAll())
    has_read_all_ = true;
  else
    context_.quick_jobs.post("all services", kRetryRead, [this] { readAllOrRetry(); });
}

// The reconciler needs no event. Reports of hosts only make it run sooner.
Result<void> ServiceMonitor::readAll() {
  std::map<ServiceName, ServiceView> all;
  CCTL_TRY(auto desired, ops::readAllDesired(context_.registers));
  CCTL_TRY(auto endpoints, ops::readAllEndpoints(context_.registers));
  if (const auto inventory = context_.model.snapshot()->inventory) {
    CCTL_TRY(auto runs, ops::readFirstTaskRuns(context_.registers, *inventory, desired));
    context_.model.setFirstTaskRuns(std::move(runs));
  }
  for (auto& [name, one] : desired) all[name].desired = std::move(one);
  for (auto& [name, one] : endpoints) all[name].endpoints = std::move(one);
  for (const auto& [name, service] : all) record(name, service);
  // A visit reads the service's registers again, so only those with work get one.
  for (const auto cluster = context_.model.snapshot();
       const auto& [name, known] : cluster->services) {
    if (cluster->newer_on_hosts.contains(name) || needsVisit(name, all[name]))
      visitIn(name, Millis(0));
    else
      repairs_.consider(name, kConsiderAfter);
  }
  return {};
}

bool ServiceMonitor::needsVisit(const ServiceName& name, const ServiceView& service) {
  // readAllDesired() omits a retired service, and only a visit removes it from the model.
  const bool is_retired = service.desired.revision == 0;
  return is_retired || !service.desired.rolling_to.empty() ||
         context_.pusher.highestOnHosts(name) > service.endpoints.revision ||
         repairs_.hasHealthWork(name, service);
}

}  // namespace cctl::serve
