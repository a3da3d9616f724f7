#include "serve/core/cluster_model.h"

#include <algorithm>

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
  write([&] {
    std::erase_if(current_.hosts, [&](const auto& one) { return !inventory->findHost(one.first); });
    for (const HostName& name : inventory->host_order) {
      HostView view;
      view.name = name;
      view.since = SystemClock().wall();
      current_.hosts.try_emplace(name, std::make_shared<const HostView>(std::move(view)));
    }
    current_.inventory = std::move(inventory);
  });
}

void ClusterModel::updateHost(const HostName& name, const std::function<void(HostView&)>& change) {
  write([&] {
    const auto found = current_.hosts.find(name);
    if (found == current_.hosts.end()) return;
    HostView view = *found->second;
    change(view);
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

void ClusterModel::setDifferences(const ServiceName& name,
                                  std::vector<ops::StateDifference> lasting) {
  {
    const auto is_same = [](const auto& a, const auto& b) {
      return a.key() == b.key() && a.problem == b.problem;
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
          std::make_shared<const std::vector<ops::StateDifference>>(std::move(lasting));
  });
}

void ClusterModel::updateMaster(const std::function<void(MasterView&)>& change) {
  write([&] { change(current_.master); });
}

void ClusterModel::addEvent(ClusterEvent event) {
  write([&] {
    event.id = ++last_event_;
    events_.push_back(std::move(event));
    if (events_.size() > kEventsKept) events_.pop_front();
  });
}

}  // namespace cctl::serve
