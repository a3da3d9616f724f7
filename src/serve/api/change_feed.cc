#include "serve/api/change_feed.h"

#include <charconv>
#include <nlohmann/json.hpp>
#include <set>
#include <tuple>

#include "base/digest.h"
#include "serve/api/timeline.h"

namespace cctl::serve {
namespace {

struct ChangedNames {
  std::set<std::string> services;
  std::set<std::string> hosts;
};

auto visibleFields(const protocol::InstanceStatus& s) {
  return std::tie(s.service, s.index, s.generation, s.state, s.since, s.pid, s.restarts, s.current,
                  s.wanted, s.note, s.status_text, s.job, s.backup, s.member, s.layer_databases);
}

auto visibleFields(const HostView& h) {
  return std::tie(h.state, h.detail, h.drained, h.address, h.shim_version, h.disk_full_since);
}

auto visibleFields(const MasterView& m) {
  return std::tie(m.leader, m.leads, m.term, m.loaded, m.has_quorum, m.registry_members,
                  m.unusable_members, m.failover, m.brake, m.inventory_problem);
}

// Calls changed(name, before, after) for each entry that differs. A missing side is null.
template <typename Map, typename Changed>
void forEachDifference(const Map& before, const Map& after, const Changed& changed) {
  for (const auto& [name, value] : after) {
    const auto old = before.find(name);
    const auto* previous = old == before.end() ? nullptr : old->second.get();
    if (previous != value.get()) changed(name, previous, value.get());
  }
  for (const auto& [name, value] : before)
    if (!after.contains(name)) changed(name, value.get(), nullptr);
}

void compareHost(const HostName& name, const HostView& before, const HostView& after,
                 ChangedNames& changed) {
  const bool host_differs = visibleFields(before) != visibleFields(after);
  if (host_differs) changed.hosts.insert(name.str());
  const auto addDiffering = [&](const HostView& from, const HostView& to) {
    for (const protocol::InstanceStatus& status : from.instances) {
      const auto same = [&](const auto& other) {
        return visibleFields(status) == visibleFields(other);
      };
      if (!host_differs && std::any_of(to.instances.begin(), to.instances.end(), same)) continue;
      changed.hosts.insert(name.str());
      changed.services.insert(status.service);
    }
  };
  addDiffering(before, after);
  addDiffering(after, before);
}

std::optional<Json> changeBetween(const ClusterSnapshot& before, const ClusterSnapshot& after) {
  ChangedNames changed;
  const HostView absent;
  forEachDifference(
      before.hosts, after.hosts, [&](const HostName& name, const HostView* a, const HostView* b) {
        compareHost(name, a != nullptr ? *a : absent, b != nullptr ? *b : absent, changed);
      });
  forEachDifference(before.services, after.services,
                    [&](const ServiceName& name, const ServiceView* a, const ServiceView* b) {
                      if (a == nullptr || b == nullptr ||
                          a->desired.revision != b->desired.revision ||
                          a->endpoints != b->endpoints)
                        changed.services.insert(name.str());
                    });
  const bool master = before.inventory != after.inventory || before.alerts != after.alerts ||
                      before.ingress != after.ingress || before.obstacles != after.obstacles ||
                      visibleFields(before.master) != visibleFields(after.master);
  forEachDifference(before.differences, after.differences,
                    [&](const ServiceName& name, const auto&, const auto&) {
                      changed.services.insert(name.str());
                    });
  if (!master && changed.hosts.empty() && changed.services.empty()) return std::nullopt;
  return Json{{"services", changed.services}, {"hosts", changed.hosts}, {"master", master}};
}

}  // namespace

std::string serverSentEvent(std::string_view name, std::string_view data, std::string_view id) {
  return fmt::format("event: {}\n{}data: {}\n\n", name,
                     id.empty() ? "" : fmt::format("id: {}\n", id), data);
}

ChangeFeed::ChangeFeed(ClusterModel& model)
    : model_(model),
      epoch_(randomHex(4) + "-"),
      seen_(model.snapshot()),
      subscription_(model.subscribe([this] { changed_.notify(); })) {}

std::string ChangeFeed::idOf(uint64_t position) const { return epoch_ + std::to_string(position); }

void ChangeFeed::append(std::string_view name, const Json& data) {
  entries_.push_back(serverSentEvent(name, dumpJson(data), idOf(++end_)));
  bytes_ += entries_.back().size();
  for (; bytes_ > kBytesKept && entries_.size() > 1; entries_.pop_front())
    bytes_ -= entries_.front().size();
}

void ChangeFeed::catchUp() {
  const auto snapshot = model_.snapshot();
  if (snapshot == seen_) return;
  if (const auto change = changeBetween(*seen_, *snapshot)) append("change", *change);
  seen_ = snapshot;
  for (const ClusterEvent& event : model_.eventsAfter(last_event_)) {
    append("event", timelineJson(timelineEntryOf(event)));
    last_event_ = event.id;
  }
}

void ChangeFeed::publish(std::string_view name, const Json& data) {
  {
    const std::lock_guard lock(mutex_);
    append(name, data);
  }
  changed_.notify();
}

uint64_t ChangeFeed::end() {
  const std::lock_guard lock(mutex_);
  catchUp();
  return end_;
}

std::optional<uint64_t> ChangeFeed::positionOf(const std::string& id) {
  if (!id.starts_with(epoch_)) return std::nullopt;
  uint64_t position = 0;
  std::from_chars(id.data() + epoch_.size(), id.data() + id.size(), position);
  const std::lock_guard lock(mutex_);
  catchUp();
  const bool is_kept =
      id == idOf(position) && position <= end_ && end_ - position <= entries_.size();
  return is_kept ? std::optional(position) : std::nullopt;
}

std::optional<std::string> ChangeFeed::readAfter(uint64_t& position) {
  const std::lock_guard lock(mutex_);
  catchUp();
  if (end_ - position > entries_.size()) return std::nullopt;
  std::string text;
  for (; position < end_; ++position) text += entries_[entries_.size() - (end_ - position)];
  return text;
}

}  // namespace cctl::serve
