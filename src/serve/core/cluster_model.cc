#include "serve/core/cluster_model.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include "model/core/utf8.h"
#include "protocol/exit_events.h"

#include "serve/core/expiries.h"

namespace cctl::serve {

std::string_view hostStateName(HostState state) {
  switch (state) {
    case HostState::kConnecting:
      return "connecting";
    case HostState::kUp:
      return "up";
    case HostState::kSuspect:
      return "suspect";
    case HostState::kShimDown:
      return "shim-down";
    case HostState::kSshdDown:
      return "sshd-down";
    case HostState::kCutOff:
      return "cut-off";
    case HostState::kDown:
      break;
  }
  return "down";
}

// The shim has masked them.
static std::vector<std::string> linesBeforeCrash(const protocol::Event& event) {
  constexpr size_t kLongestLine = 300;
  constexpr size_t kMostBytes = 4'000;
  std::vector<std::string> lines;
  if (!event.exit || (event.alert != protocol::AlertKind::kCrash &&
                      event.alert != protocol::AlertKind::kCrashLoop))
    return lines;
  size_t bytes = 0;
  const std::vector<std::string>& all = event.exit->last_lines;
  for (auto line = all.rbegin(); line != all.rend(); ++line) {
    std::string text = *line;
    std::ranges::replace(text, '\t', ' ');
    text = printable(text, kLongestLine);
    bytes += text.size() + 1;
    if (bytes > kMostBytes) break;
    lines.insert(lines.begin(), std::move(text));
  }
  return lines;
}

ClusterEvent journalEventOf(const HostName& host, const protocol::Event& event) {
  const bool is_crash = event.exit && event.reason == protocol::kCrashReason;
  const std::string kind = event.alert ? protocol::encode(event).at("alert").get<std::string>()
                           : is_crash  ? "crash"
                                       : protocol::eventName(event.kind);
  return {0,
          event.at,
          kind,
          host.str(),
          event.service,
          event.index,
          event.text,
          event.seq,
          event.alert.has_value(),
          linesBeforeCrash(event)};
}

bool isProblem(const ops::Drift& difference) {
  using enum ops::Wrong;
  const ops::Wrong kind = difference.kind;
  return kind != kLost && kind != kGivenUp && kind != kObsoleteSkip &&
         difference.due_in == Millis(0);
}

std::optional<HostState> ClusterSnapshot::stateOf(std::string_view host) const {
  const auto found = hosts.find(HostName(std::string(host)));
  return found == hosts.end() ? std::nullopt : std::optional(found->second->state);
}

const Manifest* ClusterSnapshot::manifestOf(const ServiceName& service) const {
  const auto deployed = manifests.find(service);
  return deployed != manifests.end() ? deployed->second.get() : inventory->findService(service);
}

std::shared_ptr<const ClusterSnapshot> ClusterModel::snapshot() const {
  const std::lock_guard lock(mutex_);
  if (!published_ || published_->revision != current_.revision)
    published_ = std::make_shared<const ClusterSnapshot>(current_);
  return published_;
}

std::shared_ptr<const HostView> ClusterModel::host(const HostName& name) const {
  const std::lock_guard lock(mutex_);
  const auto found = current_.hosts.find(name);
  return found == current_.hosts.end() ? nullptr : found->second;
}

std::shared_ptr<const ServiceView> ClusterModel::service(const ServiceName& name) const {
  const std::lock_guard lock(mutex_);
  const auto found = current_.services.find(name);
  return found == current_.services.end() ? nullptr : found->second;
}

std::shared_ptr<const Inventory> ClusterModel::inventory() const {
  const std::lock_guard lock(mutex_);
  return current_.inventory;
}

MasterView ClusterModel::master() const {
  const std::lock_guard lock(mutex_);
  return current_.master;
}

std::vector<ClusterEvent> ClusterModel::eventsAfter(uint64_t id) const {
  const std::lock_guard lock(mutex_);
  const auto first = std::partition_point(events_.begin(), events_.end(),
                                          [id](const ClusterEvent& one) { return one.id <= id; });
  return {first, events_.end()};
}

std::shared_ptr<void> ClusterModel::subscribe(std::function<void()> on_change) {
  const std::lock_guard lock(notifying_);
  const uint64_t id = ++last_subscriber_;
  subscribers_.emplace(id, std::move(on_change));
  return {this, [id](ClusterModel* model) {
            const std::lock_guard ending(model->notifying_);
            model->subscribers_.erase(id);
          }};
}

void ClusterModel::write(const std::function<void()>& change) {
  {
    const std::lock_guard lock(mutex_);
    change();
    ++current_.revision;
  }
  const std::lock_guard lock(notifying_);
  for (const auto& [id, on_change] : subscribers_) on_change();
}

void ClusterModel::setInventory(std::shared_ptr<const Inventory> inventory) {
  std::vector<Expiry> expiries = readExpiries(*inventory);
  write([&] {
    std::erase_if(current_.hosts, [&](const auto& one) { return !inventory->findHost(one.first); });
    for (const HostName& name : inventory->host_order) {
      HostView view;
      view.name = name;
      view.since = SystemClock().wall();
      current_.hosts.try_emplace(name, std::make_shared<const HostView>(std::move(view)));
    }
    current_.inventory = std::move(inventory);
    current_.expiries = std::move(expiries);
  });
}

std::vector<protocol::DiskUse> HostFigures::nearlyFullDisks() const {
  std::vector<protocol::DiskUse> full = disks;
  if (full.empty()) full.push_back({.total = disk_total, .free = disk_total - disk_used});
  std::erase_if(full, [](const protocol::DiskUse& disk) { return !disk.isNearlyFull(); });
  return full;
}

void ClusterModel::updateHost(const HostName& name, const std::function<void(HostView&)>& change) {
  write([&] {
    const auto found = current_.hosts.find(name);
    if (found == current_.hosts.end()) return;
    HostView view = *found->second;
    change(view);
    if (!view.figures.isDiskFull())
      view.disk_full_since.reset();
    else if (!view.disk_full_since)
      view.disk_full_since = SystemClock().wall();
    found->second = std::make_shared<const HostView>(std::move(view));
  });
}

void ClusterModel::setService(const ServiceName& name, std::optional<ServiceView> view) {
  write([&] {
    if (view)
      current_.services[name] = std::make_shared<const ServiceView>(std::move(*view));
    else
      current_.services.erase(name);
  });
}

void ClusterModel::setFirstTaskRuns(std::map<ServiceName, ops::TaskRun> runs) {
  if (const std::lock_guard lock(mutex_); runs.empty() && current_.first_task_runs.empty()) return;
  write([&] { current_.first_task_runs = std::move(runs); });
}

void ClusterModel::setTokenExpiries(std::vector<Expiry> expiries) {
  if (const std::lock_guard lock(mutex_); expiries == current_.token_expiries) return;
  write([&] { current_.token_expiries = std::move(expiries); });
}

void ClusterModel::setNewerOnHosts(const ServiceName& name, bool is_newer) {
  if (const std::lock_guard lock(mutex_); is_newer == current_.newer_on_hosts.contains(name))
    return;
  write([&] {
    if (is_newer)
      current_.newer_on_hosts.insert(name);
    else
      current_.newer_on_hosts.erase(name);
  });
}

void ClusterModel::setDifferences(const ServiceName& name, std::vector<LastingDifference> lasting) {
  {
    const auto is_same = [](const auto& a, const auto& b) {
      return a.difference.key() == b.difference.key() &&
             a.difference.problem == b.difference.problem;
    };
    const std::lock_guard lock(mutex_);
    const auto known = current_.differences.find(name);
    if (known == current_.differences.end()
            ? lasting.empty()
            : std::equal(lasting.begin(), lasting.end(), known->second->begin(),
                         known->second->end(), is_same))
      return;
  }
  write([&] {
    if (lasting.empty())
      current_.differences.erase(name);
    else
      current_.differences[name] =
          std::make_shared<const std::vector<LastingDifference>>(std::move(lasting));
  });
}

void ClusterModel::setManifest(const ServiceName& name, std::shared_ptr<const Manifest> deployed) {
  {
    const std::lock_guard lock(mutex_);
    const auto known = current_.manifests.find(name);
    if ((known != current_.manifests.end() ? known->second : nullptr) == deployed) return;
  }
  write([&] {
    current_.manifests.erase(name);
    if (deployed) current_.manifests.emplace(name, std::move(deployed));
  });
}

void ClusterModel::setIngress(ops::IngressReport report) {
  if (*snapshot()->ingress == report) return;
  write([&] { current_.ingress = std::make_shared<ops::IngressReport>(std::move(report)); });
}

void ClusterModel::updateObstacles(const std::function<void(ops::Obstacles&)>& change) {
  {
    const std::lock_guard lock(mutex_);
    ops::Obstacles obstacles = *current_.obstacles;
    change(obstacles);
    if (obstacles == *current_.obstacles) return;
    current_.obstacles = std::make_shared<const ops::Obstacles>(std::move(obstacles));
  }
  write([] {});
}

void ClusterModel::setAlerts(std::vector<AlertView> open) {
  {
    const std::lock_guard lock(mutex_);
    if (current_.alerts ? *current_.alerts == open : open.empty()) return;
  }
  write([&] { current_.alerts = std::make_shared<const std::vector<AlertView>>(std::move(open)); });
}

void ClusterModel::updateMaster(const std::function<void(MasterView&)>& change) {
  write([&] {
    MasterView& master = current_.master;
    change(master);
    for (const auto& [kind, holds] : {std::pair{"no-quorum", !master.has_quorum},
                                      {"no-leader", master.lacksLeader()},
                                      {"brake", !master.brake.empty()},
                                      {"inventory", !master.inventory_problem.empty()}})
      if (holds)
        master.since.try_emplace(kind, SystemClock().wall());
      else
        master.since.erase(kind);
  });
}

void ClusterModel::addEvent(ClusterEvent event) {
  write([&] {
    event.id = ++last_event_;
    events_.push_back(std::move(event));
    if (events_.size() > kEventsKept) events_.pop_front();
  });
}

}  // namespace cctl::serve
