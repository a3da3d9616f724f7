#include "shim/ingress/server_watch.h"

#include <algorithm>

namespace cctl::shim {
namespace {

void addActivity(ServerActivity& sum, const ServerActivity& more) {
  sum.requests += more.requests;
  sum.answers += more.answers;
  sum.succeeded += more.succeeded;
  sum.sessions += more.sessions;
  sum.is_up |= more.is_up;
}

}  // namespace

void ServerWatch::steer(ProxyServers& servers, SteadyTime now) {
  std::erase_if(pools_, [&](const auto& one) { return !servers.contains(one.first); });
  for (auto& [name, desired] : servers) {
    std::set<std::string> names;
    for (const std::string& target : desired.targets) names.insert(proxyServerName(target));
    Pool& pool = pools_[name];
    pool.watch.setServers(names);
    desired.set_aside = pool.set_aside = pool.watch.setAside(now);
  }
}

bool ServerWatch::record(const ObservedProxy& observed, SteadyTime now) {
  std::map<std::string, PoolActivity> by_pool;
  std::map<std::string, ServerActivity> by_backend;
  for (const HaproxyServer& server : observed.servers) {
    ServerActivity& of_backend = by_backend[server.backend];
    const auto counted = observed.activity.find(server.backend + "/" + server.name);
    if (counted == observed.activity.end()) continue;  // a backup server
    ServerActivity activity = counted->second;
    activity.is_up = !server.is_down;
    addActivity(of_backend, activity);
    addActivity(by_pool[poolOfBackend(server.backend)][server.name], activity);
  }
  const auto before = std::exchange(unusable_, {});
  for (const auto& [backend, sum] : by_backend)
    if (const auto known = before.find(backend); !sum.is_up)
      unusable_[backend] = known != before.end() && known->second.answers == sum.answers
                               ? known->second
                               : Unusable{now, sum.answers};
  bool has_changed = false;
  for (auto& [name, pool] : pools_) {
    pool.watch.record(observed.worker, by_pool[name], now);
    has_changed |= pool.watch.setAside(now) != pool.set_aside;
  }
  return has_changed;
}

void ServerWatch::renew(const std::vector<std::string>& addresses) {
  for (auto& [name, pool] : pools_)
    for (const std::string& address : addresses) pool.watch.renew(address);
}

bool ServerWatch::isInDoubt(SteadyTime now) const {
  return std::ranges::any_of(pools_,
                             [&](const auto& one) { return one.second.watch.isInDoubt(now); });
}

void ServerWatch::addTo(protocol::TrafficReply& reply, const protocol::IngressTable& table,
                        SteadyTime now) const {
  std::map<std::string, Millis> unusable_for;  // by route
  for (const protocol::IngressRoute& route : table.routes)
    if (const auto found = unusable_.find(proxyBackendName(route)); found != unusable_.end())
      unusable_for[route.host + route.path] = std::chrono::floor<Millis>(now - found->second.since);
  for (protocol::RouteTraffic& route : reply.routes) route.unusable_for = unusable_for[route.route];
  for (protocol::ServerTraffic& server : reply.servers) {
    const std::string prefix = server.service + ":";
    for (auto pool = pools_.lower_bound(prefix);
         pool != pools_.end() && pool->first.starts_with(prefix); ++pool)
      server.hanging_for =
          std::max(server.hanging_for, pool->second.watch.hangingFor(server.address, now));
  }
}

}  // namespace cctl::shim
