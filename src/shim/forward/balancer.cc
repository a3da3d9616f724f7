#include "shim/forward/balancer.h"

#include <algorithm>
#include <tuple>

namespace cctl::shim {

void Backend::penalize(SteadyTime now) {
  constexpr Millis kLasts{10'000};
  constexpr Millis kPrecision{100};  // bounds the list
  countPenalties(now);
  if (penalties.empty() || penalties.back().first + kPrecision <= now + kLasts)
    penalties.emplace_back(now + kLasts, 0);
  ++penalties.back().second;
  ++penalty_count;
}

int Backend::countPenalties(SteadyTime now) {
  for (; penalty_count > 0 && penalties.front().first <= now; penalties.pop_front())
    penalty_count -= penalties.front().second;
  return penalty_count;
}

bool Balancer::setReady(const std::vector<protocol::TcpAddress>& addresses,
                        const std::vector<protocol::TcpAddress>& on_down_hosts) {
  const bool has_new = std::ranges::any_of(addresses, [&](const protocol::TcpAddress& one) {
    return !known_.contains(one) || !known_.at(one)->ready;
  });
  for (const auto& backend : ready_) backend->ready = false;
  ready_.clear();
  for (const protocol::TcpAddress& address : addresses) {
    std::shared_ptr<Backend>& backend = known_[address];
    if (!backend) backend = std::make_shared<Backend>(Backend{address});
    backend->is_host_down = std::ranges::count(on_down_hosts, address) > 0;
    if (!std::exchange(backend->ready, true)) ready_.push_back(backend);
  }
  // An endpoint that is published again has passed a health check since it was silent.
  for (const auto& [address, backend] : known_)
    if (!backend->ready) backend->avoid_until.reset();
  std::erase_if(known_,
                [](const auto& one) { return !one.second->ready && one.second->connections == 0; });
  return has_new;
}

void Balancer::setZones(const std::vector<protocol::ZoneShare>& shares) {
  std::vector<Zone> zones;
  for (const protocol::ZoneShare& share : shares) {
    for (const protocol::TcpAddress& address : share.addresses)
      if (const auto backend = known_.find(address); backend != known_.end())
        backend->second->zone = zones.size();
    zones.push_back({share.weight, share.is_own});
  }
  const auto terms = [](const Zone& zone) { return std::pair(zone.weight, zone.is_own); };
  if (!std::ranges::equal(zones, zones_, {}, terms, terms)) zones_ = std::move(zones);
}

bool Balancer::isInOwnZone(const Backend& backend) const {
  return backend.zone < zones_.size() && zones_[backend.zone].is_own;
}

// A smooth weighted round robin, so that even a few connections are divided by the weights.
size_t Balancer::nextZone() {
  int total = 0;
  for (Zone& zone : zones_) {
    zone.credit += zone.weight;
    total += zone.weight;
  }
  const auto next = std::ranges::max_element(zones_, {}, &Zone::credit);
  next->credit -= total;
  return static_cast<size_t>(next - zones_.begin());
}

std::optional<BackendUse> Balancer::pick(uint64_t since, std::span<const Backend* const> dialing,
                                         SteadyTime now) {
  const size_t zone = hasZones() ? nextZone() : 0;
  const auto rank = [&](Backend& backend) {
    const bool shares_host = std::any_of(dialing.begin(), dialing.end(), [&](const Backend* other) {
      return other->address.ip == backend.address.ip;
    });
    const int penalties = backend.countPenalties(now);
    const bool is_second_choice = hasZones() && (backend.zone != zone || penalties > 0);
    return std::tuple(backend.avoid_until > now, shares_host, is_second_choice,
                      backend.connections + penalties, backend.picked);
  };
  const std::shared_ptr<Backend>* best = nullptr;
  for (const auto& backend : ready_) {
    if (backend->failed > since || std::count(dialing.begin(), dialing.end(), backend.get()) > 0)
      continue;
    if (best == nullptr || rank(*backend) < rank(**best)) best = &backend;
  }
  if (best == nullptr) return std::nullopt;
  (*best)->picked = ++mark_;
  // Only this connection pays for finding out whether it is back.
  if ((*best)->avoid_until) (*best)->avoid_until = now + kAvoidFor;
  return BackendUse(*best);
}

void Balancer::record(Backend& backend, DialOutcome outcome, SteadyTime now) {
  if (outcome != DialOutcome::kAccepted && on_failure_) on_failure_(backend.address);
  if (outcome == DialOutcome::kRefused || outcome == DialOutcome::kUnreachable)
    backend.failed = ++mark_;
  if (outcome == DialOutcome::kAccepted || outcome == DialOutcome::kRefused)
    backend.avoid_until.reset();
  else
    backend.avoid_until = now + kAvoidFor;
}

}  // namespace cctl::shim
