#include "serve/master/instance_reports.h"

#include <algorithm>

#include "model/config/master_service.h"
#include "ops/core/probe.h"
#include "ops/plan/find_drift.h"

namespace cctl::serve {
namespace {

// Of a journal, the model gets all recent events, and the failures of the last day.
constexpr Millis kRecent = std::chrono::hours(1);
constexpr Millis kBackfill = std::chrono::hours(24);
// Lets the first reports of many hosts share one visit per service.
constexpr Millis kSharedVisitAfter{100};

protocol::GenerationRef generationOf(const protocol::InstanceStatus& status) {
  return {status.service, status.index, status.generation};
}

// Whoever starts a generation also publishes it, so these reports can share a visit too.
bool isOnlyFirstStarts(const protocol::WatchItem& item) {
  return item.removed.empty() && std::ranges::all_of(item.instances, [](const auto& status) {
           return status.restarts == 0 && !status.last_exit &&
                  (status.state == protocol::InstanceState::kStarting ||
                   status.state == protocol::InstanceState::kReady);
         });
}

// Returns the services that the item concerns.
std::set<ServiceName> applyItem(const protocol::WatchItem& item, HostView& host) {
  std::set<ServiceName> touched;
  std::set<protocol::GenerationRef> replaced(item.removed.begin(), item.removed.end());
  for (const protocol::InstanceStatus& status : item.instances) {
    replaced.insert(generationOf(status));
    touched.emplace(status.service);
  }
  std::erase_if(host.instances, [&](const protocol::InstanceStatus& status) {
    const bool goes = item.complete || replaced.contains(generationOf(status));
    if (goes) touched.emplace(status.service);
    return goes;
  });
  host.instances.insert(host.instances.end(), item.instances.begin(), item.instances.end());
  if (const auto& sample = item.sample)
    host.figures = {sample->cpu,       sample->memory_used, sample->memory_total,
                    sample->disk_used, sample->disk_total,  sample->disks,
                    sample->faults};
  host.journal_seq = item.journal_seq;
  return touched;
}

}  // namespace

void InstanceReports::take(const HostName& host, protocol::WatchItem item) {
  for (const ServiceName& service : context_.pusher.noteRevisions(host, item.names, item.complete))
    context_.revisit(service, item.complete ? kSharedVisitAfter : Millis(0));
  std::erase_if(item.events, [](const protocol::Event& event) {
    return event.kind == protocol::EventKind::kNames;
  });
  if (!item.complete && !item.sample && item.instances.empty() && item.removed.empty() &&
      item.events.empty())
    return;
  noteFlaps(host, item);
  std::set<ServiceName> touched;
  std::set<ServiceName> present;
  uint64_t known_seq = 0;
  context_.model.updateHost(host, [&](HostView& view) {
    known_seq = view.journal_seq;
    touched = applyItem(item, view);
    if (touched.empty()) return;
    for (const protocol::InstanceStatus& status : view.instances) present.emplace(status.service);
  });
  {
    const std::lock_guard lock(mutex_);
    for (const ServiceName& service : touched)
      if (present.contains(service))
        hosts_by_service_[service].insert(host);
      else
        hosts_by_service_[service].erase(host);
  }
  for (const ServiceName& service : touched)
    context_.revisit(service,
                     item.complete || isOnlyFirstStarts(item) ? kSharedVisitAfter : Millis(0));
  for (const protocol::Event& event : item.events)
    context_.model.addEvent(journalEventOf(host, event));
  if (!item.complete) return;
  if (known_seq < item.journal_seq)
    context_.slow_jobs.post("journal " + host.str(), Millis(0),
                            [this, host, known_seq, up_to = item.journal_seq] {
                              readMissedEvents(host, known_seq, up_to);
                            });
}

void InstanceReports::readCpus(const ops::HostConnection& host) const {
  // Naming a service with few instances keeps the reply short.
  host.shim->send<protocol::HostStatus>(
      protocol::StatusRequest{kMasterService},
      [&model = context_.model, name = host.name](const Result<protocol::HostStatus>& status) {
        if (status && status->cpus > 0)
          model.updateHost(name, [&](HostView& view) { view.cpus = status->cpus; });
      });
}

void InstanceReports::noteFlaps(const HostName& host, const protocol::WatchItem& item) {
  const Millis now = context_.runtime.now();
  const std::lock_guard lock(mutex_);
  for (const protocol::InstanceStatus& status : item.instances) {
    const Placed where{{ServiceName(status.service), status.index}, host};
    if (status.current && ops::isFailing(status)) flaps_[where].onFailing(now);
    const auto flap = flaps_.find(where);
    if (flap == flaps_.end() || status.state != protocol::InstanceState::kReady) continue;
    if (status.restarts == 0)  // a command has started it, and publishes it without a hold
      flaps_.erase(flap);
    else
      flap->second.onReady(now);
  }
  for (const protocol::GenerationRef& gone : item.removed)
    flaps_.erase({{ServiceName(gone.service), gone.index}, host});
}

// Only the timeline needs these, so a failure is not repeated.
void InstanceReports::readMissedEvents(const HostName& host, uint64_t after, uint64_t up_to) const {
  const Result<Session> session = context_.sessions.await(host);
  if (!session) return;
  const WallTime now = context_.runtime.clock->wall();
  const auto on_item = [&](const protocol::Frame& frame, ops::ShimClient::Upload&) -> Result<void> {
    CCTL_TRY(const auto event, protocol::decodeReply<protocol::Event>(frame.payload));
    if (event.seq > up_to || event.kind == protocol::EventKind::kNames) return {};
    ClusterEvent missed = journalEventOf(host, event);
    if (now - event.at > kRecent && !std::exchange(missed.is_alert, false)) return {};
    context_.model.addEvent(std::move(missed));
    return {};
  };
  (void)(*session)->shim->call<protocol::Empty>(
      protocol::EventsRequest{after, now - kBackfill, false}, Deadline::in(ops::kRequestTimeout),
      &context_.stopping, on_item);
}

std::shared_ptr<const HostView> InstanceReports::liveReport(const HostName& host) const {
  std::shared_ptr<const HostView> view = context_.model.host(host);
  return view && view->state == HostState::kUp && context_.sessions.find(host) ? view : nullptr;
}

std::set<HostName> InstanceReports::hostsWith(const ServiceName& service) const {
  const std::lock_guard lock(mutex_);
  const auto found = hosts_by_service_.find(service);
  return found == hosts_by_service_.end() ? std::set<HostName>() : found->second;
}

std::set<HostName> InstanceReports::hostsOf(const ServiceName& name,
                                            const ServiceView& service) const {
  std::set<HostName> hosts = ops::recordedHosts(service.desired, service.endpoints.endpoints);
  hosts.merge(hostsWith(name));
  return hosts;
}

ops::Snapshot InstanceReports::snapshotOf(const ServiceName& name,
                                          const ServiceView& service) const {
  ops::Snapshot snapshot{name, service.desired,           service.endpoints.endpoints, {},
                         {},   service.endpoints.revision};
  for (const HostName& host : hostsOf(name, service))
    if (const std::shared_ptr<const HostView> view = liveReport(host))
      snapshot.hosts[host] = {view->address, ops::ofService(view->instances, name)};
  const std::lock_guard lock(mutex_);
  for (auto flap = flaps_.lower_bound({{name, 0}, HostName()});
       flap != flaps_.end() && flap->first.instance.service == name; ++flap)
    snapshot.holds[flap->first] = flap->second.holdLeft(context_.runtime.now());
  return snapshot;
}

std::map<std::string, std::string> InstanceReports::specsOf(const ServiceName& service) const {
  std::map<std::string, std::string> specs;
  for (const HostName& host : hostsWith(service))
    if (const std::shared_ptr<const HostView> view = context_.model.host(host))
      for (const protocol::InstanceStatus& status : view->instances)
        if (status.service == service.str() && status.current)
          specs[status.version] = status.spec_digest;
  return specs;
}

ops::JobReports InstanceReports::jobReportsOf(const ServiceName& service) const {
  ops::JobReports reports;
  for (const HostName& host : hostsWith(service))
    if (const std::shared_ptr<const HostView> view = context_.model.host(host))
      for (const protocol::InstanceStatus& status : view->instances)
        if (status.service == service.str() && status.job)
          reports[{{service, status.index}, host}].push_back(*status.job);
  return reports;
}

}  // namespace cctl::serve
