#include "shim/ingress/traffic_history.h"

#include <algorithm>
#include <utility>

#include "shim/ingress/proxy_backends.h"

namespace cctl::shim {
namespace {

constexpr Millis kTrafficInterval{15'000};
constexpr std::chrono::hours kTrafficKept{1};
// A little more than the time between two readings.
constexpr Millis kLongestBusyPause{7'000};
// Of a route that has answers before and just after the shim's start.
constexpr Millis kPresumedBusy{60'000};

// Threads add to the milliseconds without a lock, so that counter can also fall a little.
double growthOf(uint32_t before, uint32_t now) {
  return std::max(static_cast<int32_t>(now - before), 0);
}

protocol::Traffic trafficBetween(const ProxyCounters& before, const ProxyCounters& now) {
  return {growthOf(before.requests, now.requests), growthOf(before.errors, now.errors),
          growthOf(before.answers, now.answers),
          growthOf(before.milliseconds, now.milliseconds) / 1000};
}

protocol::Traffic amountOf(const std::map<std::string, protocol::Traffic>& amounts,
                           const std::string& key) {
  const auto found = amounts.find(key);
  return found == amounts.end() ? protocol::Traffic() : found->second;
}

// A quarter of the latest requests fail, and that is no single error.
bool isFailing(const protocol::RecentAnswers& recent) {
  constexpr uint64_t kSeveral = 3;
  for (const protocol::Answers& window : recent) {
    if (4 * window.errors < window.total) break;
    if (window.errors >= kSeveral) return true;
  }
  return false;
}

}  // namespace

TrafficHistory::Growth TrafficHistory::record(const std::string& worker,
                                              const CountersByRoute& counters, WallTime now,
                                              const ServerCounters& servers) {
  CountersByRoute before = std::exchange(counters_, counters);
  const ServerCounters servers_before = std::exchange(server_counters_, servers);
  const std::string previous = std::exchange(worker_, worker);
  const Millis elapsed = std::max(now - std::exchange(sampled_, now), Millis(1));
  if (previous.empty()) {
    for (const auto& [key, counted] : counters)
      if (counted.answers > 0) recent_[key] = {{}, now - kPresumedBusy, now, true};
    return {};
  }
  if (previous != worker) before.clear();
  servers_.record(previous == worker ? servers_before : ServerCounters(), servers, now);
  Growth growth{.seconds = std::chrono::duration<double>(elapsed).count()};
  const WallTime end = now - now.time_since_epoch() % kTrafficInterval + kTrafficInterval;
  std::erase_if(intervals_,
                [&](const Interval& one) { return one.end > end || one.end < end - kTrafficKept; });
  if (intervals_.empty() || intervals_.back().end != end) intervals_.push_back({end});
  intervals_.back().seconds += growth.seconds;
  for (const auto& [key, current] : counters) {
    const protocol::Traffic added = trafficBetween(before[key], current);
    if (added.requests + added.errors + added.seconds + added.answers == 0) continue;
    totals_[key].add(added);
    intervals_.back().amounts[key].add(added);
    addRecent(key, added, now - std::min(elapsed, kLongestBusyPause), now);
    growth.amounts[key] = added;
  }
  return growth;
}

void TrafficHistory::addRecent(const std::string& key, const protocol::Traffic& added,
                               WallTime from, WallTime now) {
  Recent& recent = recent_[key];
  if (recent.windows.recent(now).empty()) recent.failing_since.reset();
  recent.windows.add({static_cast<uint64_t>(added.requests), static_cast<uint64_t>(added.errors)},
                     now);
  recent.failing_since = isFailing(recent.windows.recent(now))
                             ? std::optional(recent.failing_since.value_or(now))
                             : std::nullopt;
  if (added.answers == 0) return;
  if (now - recent.last_answer > kLongestBusyPause) recent.busy_since = from;
  recent.last_answer = now;
  recent.is_presumed = false;
}

protocol::Traffic TrafficHistory::recentRate(const std::string& key, WallTime now) const {
  protocol::Traffic amount, rate;
  double seconds = 0;
  for (const Interval& one : intervals_) {
    if (one.end + kTrafficInterval <= now) continue;
    amount.add(amountOf(one.amounts, key));
    seconds += one.seconds;
  }
  if (seconds > 0) rate.add(amount, 1 / seconds);
  return rate;
}

protocol::TrafficReply TrafficHistory::report(const protocol::IngressTable& table,
                                              const protocol::TrafficRequest& request,
                                              WallTime now) const {
  protocol::TrafficReply reply;
  std::vector<std::string> keys;
  for (const protocol::IngressRoute& route : table.routes) {
    const std::string address = route.host + route.path;
    if ((!request.service.empty() && request.service != route.service) ||
        (!request.route.empty() && request.route != address))
      continue;
    const std::string& key = keys.emplace_back(proxyRouteKey(route));
    reply.routes.push_back({address, route.service, amountOf(totals_, key), recentRate(key, now)});
    const auto recent = recent_.find(key);
    if (recent == recent_.end()) continue;
    reply.routes.back().recent = recent->second.windows.recent(now);
    reply.routes.back().has_recovered = recent->second.windows.hasRecovered();
    reply.routes.back().failing_for =
        std::max(Millis(0), now - recent->second.failing_since.value_or(now));
    if (now - recent->second.last_answer > kLongestBusyPause) continue;
    reply.routes.back().may_be_busy = recent->second.is_presumed;
    if (!recent->second.is_presumed)
      reply.routes.back().busy_for = recent->second.last_answer - recent->second.busy_since;
  }
  reply.servers = servers_.report(request, now);
  if (!request.history || keys.empty()) return reply;
  for (const Interval& one : intervals_) {
    if (one.end > now) break;
    reply.history.push_back({one.end});
    for (const std::string& key : keys)
      reply.history.back().rate.add(amountOf(one.amounts, key), 1 / one.seconds);
  }
  return reply;
}

}  // namespace cctl::shim
