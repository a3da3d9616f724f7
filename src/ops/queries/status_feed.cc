#include "ops/queries/status_feed.h"

#include <algorithm>
#include "ops/core/command_snapshot.h"
#include "ops/ingress/ingress_record.h"
#include "ops/ingress/route_errors.h"
#include "ops/rendering/deployed.h"
#include "ops/state/lock.h"
#include "ops/state/read_sets.h"
#include "ops/state/task_run.h"

namespace cctl::ops {
namespace {

constexpr Millis kWantedEvery{5'000};
constexpr Millis kStopCheck{100};  // how often it is looked whether to stop

// An older shim answers with an error, and counts nothing.
protocol::TrafficReply askTraffic(Operation& operation, HostConnection* host) {
  const auto& ingress = operation.inventory().ingress;
  if (host == nullptr || !ingress || std::ranges::count(ingress->hosts, host->name) == 0) return {};
  return host->shim
      ->call<protocol::TrafficReply>(protocol::TrafficRequest{.servers = true},
                                     Deadline::in(kRequestTimeout), operation.cancel)
      .value_or(protocol::TrafficReply());
}

// They may have to be fetched from hosts, so those of `before` are kept until a spec changes.
std::shared_ptr<const ServiceMap> deployedManifests(Operation operation, const WantedView& now,
                                                    const WantedView& before) {
  const auto spec_of = [](const auto& one) -> const std::string& { return one.second.spec_digest; };
  if (now.error || (before.deployed && std::ranges::equal(now.desired, before.desired, {}, spec_of, spec_of)))
    return before.deployed;
  return servicesAsDeployed(operation) ? operation.deployed : nullptr;
}

}  // namespace

WantedView readWanted(Operation& live) {
  WantedView view;
  const auto snapshot = CommandSnapshot::read(live, clusterRegisters(live.inventory()));
  if (!snapshot) {
    view.error = snapshot.error();
    return view;
  }
  Operation& operation = (*snapshot)->operation();
  auto desired = readAllDesired(operation.registers);
  if (!desired) {
    view.error = desired.error();
    return view;
  }
  view.desired = std::move(*desired);
  if (const auto runs = readFirstTaskRuns(operation.registers, operation.inventory(), view.desired))
    for (const auto& [service, run] : *runs) view.desired[service].task_run = run;
  for (const auto& [service, manifest] : operation.inventory().services) view.desired[service];
  if (auto endpoints = readAllEndpoints(operation.registers))
    view.endpoints = std::move(*endpoints);
  else
    view.error = endpoints.error();
  auto marks = readHostMarks(operation.registers);
  if (marks)
    view.marks = std::move(*marks);
  else
    view.error = marks.error();
  if (view.error) return view;
  if (auto supervision = readSupervision(operation.registers))
    view.supervision = std::move(*supervision);
  else
    view.error = supervision.error();
  if (view.error) return view;
  for (const LockState& lock : readAllLocks(operation.registers).value_or(std::vector<LockState>()))
    if (parseServiceName(lock.service))
      view.locks[ServiceName(lock.service)] =
          isLeftBehind(lock, operation.identity) ? LockStatus::kStale : LockStatus::kLive;
  if (!view.desired.contains(ServiceName(kIngressService))) return view;
  if (auto record = readIngressRecord(operation.registers))
    view.routes = std::move(*record);
  else
    view.error = record.error();
  view.ingress =
      reportIngress(view.routes, view.supervision.has_leader, operation.runtime().wall());
  return view;
}

StatusFeed::StatusFeed(Operation& operation, std::vector<HostName> hosts, std::string service,
                       Millis every, bool reads_manifests)
    : operation_(operation), service_(std::move(service)), every_(every), reads_manifests_(reads_manifests) {
  operation_.fleet.begin(operation_.inventory().registry_hosts, Need::kShim);
  operation_.fleet.begin(hosts, Need::kShim);
  for (const HostName& host : hosts) hosts_[host], answers_[host] = 0;
  for (const HostName& host : hosts) threads_.emplace_back([this, host] { followHost(host); });
  threads_.emplace_back([this] { followRegistry(); });
}

StatusFeed::~StatusFeed() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  changed_.notify_all();
  for (std::thread& thread : threads_) thread.join();
}

void StatusFeed::await(int times, Millis most) const {
  const Deadline deadline = Deadline::in(most);
  std::unique_lock lock(mutex_);
  const auto all = [&] {
    return wanted_known_ && std::all_of(answers_.begin(), answers_.end(),
                                        [&](const auto& one) { return one.second >= times; });
  };
  while (!deadline.passed() && !operation_.cancel->cancelled())
    if (changed_.wait_for(lock, kStopCheck, all)) return;
}

std::map<HostName, HostFeed> StatusFeed::hosts() const {
  const std::lock_guard lock(mutex_);
  return hosts_;
}

WantedView StatusFeed::wanted() const {
  const std::lock_guard lock(mutex_);
  std::map<HostName, protocol::TrafficReply> traffic;
  for (const auto& [host, feed] : hosts_) traffic[host] = feed.traffic;
  WantedView view = wanted_;
  judgeTraffic(traffic, view.ingress);
  return view;
}

Result<HostReport> StatusFeed::ask(const HostName& host, HostConnection*& connection,
                                   std::unique_ptr<HostConnection>& again, bool first) {
  if (connection == nullptr && first) {
    CCTL_TRY(connection, operation_.fleet.await(host));
  } else if (connection == nullptr) {
    CCTL_TRY(again, operation_.fleet.connectAgain(host, operation_.cancel));
    connection = again.get();
  }
  return probeHostStatus(*connection, service_, operation_.cancel);
}

void StatusFeed::followHost(const HostName& host) {
  HostConnection* connection = nullptr;
  std::unique_ptr<HostConnection> again;
  for (bool first = true;; first = false) {
    auto report = ask(host, connection, again, first);
    if (!report) connection = nullptr;
    protocol::TrafficReply traffic = askTraffic(operation_, connection);
    {
      const std::lock_guard lock(mutex_);
      HostFeed& feed = hosts_[host];
      feed.traffic = std::move(traffic);
      feed.before.reset();
      if (feed.latest && *feed.latest) feed.before = std::move(**feed.latest);
      feed.latest = std::move(report);
      ++answers_[host];
    }
    changed_.notify_all();
    if (!pause()) return;
  }
}

void StatusFeed::followRegistry() {
  for (SteadyTime due{};;) {
    if (std::chrono::steady_clock::now() >= due) {
      WantedView view = readWanted(operation_);
      // Only this thread writes `wanted_`.
      if (reads_manifests_) view.deployed = deployedManifests(operation_, view, wanted_);
      due = std::chrono::steady_clock::now() + std::max(every_, kWantedEvery);
      const std::lock_guard lock(mutex_);
      wanted_ = std::move(view);
      wanted_known_ = true;
    }
    changed_.notify_all();
    if (!pause()) return;
  }
}

// False: it is over.
bool StatusFeed::pause() {
  const Deadline end = Deadline::in(every_);
  std::unique_lock lock(mutex_);
  while (!end.passed() && !operation_.cancel->cancelled())
    if (changed_.wait_for(lock, std::min(kStopCheck, every_), [this] { return stopping_; }))
      return false;
  return !stopping_ && !operation_.cancel->cancelled();
}

}  // namespace cctl::ops
