#include "ops/ports/reachability.h"

#include <algorithm>

#include "ops/core/probe.h"
#include "ops/ports/exposure.h"
#include "ops/ports/port_watch.h"
#include "protocol/diagnostics.h"

namespace cctl::ops {
namespace {

// How long a ready instance may take to open a port that its readiness probe does not cover.
constexpr Millis kOpenWithin{5'000};
constexpr Millis kRetryEvery{200};

// The names of the endpoint's ports that refuse connections.
Result<std::set<std::string>> silentPorts(Operation& operation, const Endpoint& endpoint) {
  std::set<std::string> silent;
  if (endpoint.ports.empty()) return silent;
  protocol::ReachRequest request{endpoint.address, {}};
  for (const auto& [name, port] : endpoint.ports) request.ports.push_back(port);
  CCTL_TRY(const auto reply, askHost<protocol::ReachReply>(operation.fleet, endpoint.host, request,
                                                           operation.cancel));
  for (const auto& [name, port] : endpoint.ports)
    if (std::find(reply.answering.begin(), reply.answering.end(), port) == reply.answering.end())
      silent.insert(name);
  return silent;
}

// Whether a proxy's host can reach the endpoint. False only if it has tried, and failed twice.
bool mayReach(Operation& operation, const HostName& proxy, const Endpoint& endpoint,
              const std::string& port) {
  if (proxy == endpoint.host || !endpoint.ports.contains(port)) return true;
  operation.fleet.begin({proxy}, Need::kShim);
  for (int attempt = 0; attempt < 2; ++attempt) {
    const auto reply = askHost<protocol::ReachReply>(
        operation.fleet, proxy, protocol::ReachRequest{endpoint.address, {endpoint.ports.at(port)}},
        operation.cancel);
    if (!reply || !reply->answering.empty()) return true;
  }
  return false;
}

// Whether the new process has exited. It compares the count of restarts, because the next process
// may already be ready.
bool hasExited(Operation& operation, const Endpoint& endpoint) {
  const auto report =
      reportOf(operation.fleet, endpoint.host, endpoint.instance.service.str(), operation.cancel);
  if (!report) return false;
  const std::map<std::string, int> ports(endpoint.ports.begin(), endpoint.ports.end());
  const protocol::InstanceStatus* newest = nullptr;
  for (const protocol::InstanceStatus& one : report->instances)
    if (one.index == endpoint.instance.index && one.ports == ports) newest = &one;
  return newest != nullptr &&
         (newest->state != protocol::InstanceState::kReady || newest->restarts > 0);
}

std::string explainSilentPort(Operation& operation, const Manifest& manifest,
                              const Endpoint& endpoint, const std::string& port) {
  const PortHints hints = PortWatch(operation, manifest, endpoint).observe();
  if (hints.contains(port)) return hints.at(port);
  if (hasExited(operation, endpoint))
    return fmt::format("its process has exited; see 'clusterctl logs {}'", endpoint.instance);
  const Result<HostConnection*> host = operation.fleet.await(endpoint.host);
  return adviseOnSilentPort(endpoint.address,
                            host ? (*host)->hello.addresses : std::vector<std::string>());
}

}  // namespace

std::set<std::string> answeringPorts(Operation& operation, const std::vector<Endpoint>& published) {
  std::set<std::string> answering, refusing;
  const auto silent = forEachOf<std::set<std::string>>(
      operation.fleet, published, [&](const Endpoint& one) { return silentPorts(operation, one); });
  for (size_t i = 0; i < published.size(); ++i)
    for (const auto& [name, port] : published[i].ports)
      if (silent[i]) (silent[i]->contains(name) ? refusing : answering).insert(name);
  for (const std::string& name : refusing) answering.erase(name);
  return answering;
}

std::map<Placed, std::string> checkReachable(Operation& operation, const Manifest& manifest,
                                             const std::vector<Endpoint>& fresh,
                                             const std::set<std::string>& answering) {
  const auto answered = [&](const std::string& name) { return answering.contains(name); };
  // Without a probe, "ready" only means that the process has started.
  const Millis patience = std::holds_alternative<NoProbe>(manifest.health.ready)
                              ? manifest.health.start_timeout
                              : kOpenWithin;
  const auto silent = forEachOf<std::set<std::string>>(operation.fleet, fresh, [&](Endpoint one) {
    PortWatch ports(operation, manifest, one);
    for (const Port& port : manifest.ports)
      if (port.local || port.socket || port.udp) one.ports.erase(port.name);
    const Timer timer(operation.runtime(), patience);
    auto names = silentPorts(operation, one);
    while (names && std::ranges::any_of(*names, answered) && !timer.passed() &&
           operation.runtime().sleep(kRetryEvery, operation.cancel)) {
      ports.poll();
      names = silentPorts(operation, one);
    }
    return names;
  });
  std::map<Placed, std::string> problems;
  for (size_t i = 0; i < fresh.size(); ++i) {
    // Ignore a host that does not answer. The rollout notices its loss by itself.
    for (const std::string& name : silent[i].value_or(std::set<std::string>())) {
      if (!answered(name) &&
          !operation.reported->isNew(fmt::format("{} port {}", manifest.service, name)))
        continue;
      const std::string text =
          fmt::format("port {} accepts no connection at the published address {}:{}; {}", name,
                      fresh[i].address, fresh[i].ports.at(name),
                      explainSilentPort(operation, manifest, fresh[i], name));
      if (answered(name))
        problems.try_emplace({fresh[i].instance, fresh[i].host}, text);
      else
        operation.events.warning(fresh[i].instance.text(), text);
    }
  }
  return problems;
}

std::map<InstanceId, std::string> checkNewAddresses(Operation& operation,
                                                    const std::vector<Endpoint>& published,
                                                    const std::vector<Endpoint>& fresh) {
  std::map<InstanceId, std::string> problems;
  for (const Endpoint& one : fresh) {
    const auto old = std::ranges::find(published, one.instance, &Endpoint::instance);
    if (old == published.end() || old->host != one.host || old->address == one.address) continue;
    Endpoint refused = one;
    const auto silent = silentPorts(operation, one).value_or(std::set<std::string>());
    std::erase_if(refused.ports, [&](const auto& port) { return !silent.contains(port.first); });
    refused.address = old->address;
    const auto silent_before = silentPorts(operation, refused).value_or(silent);
    for (const auto& [name, port] : refused.ports)
      if (!silent_before.contains(name))
        problems.try_emplace(
            one.instance,
            fmt::format(
                "port {} ({}) answers at {}, but not at the new address {}; let the program "
                "listen there, or correct the `advertise` of {}",
                name, port, old->address, one.address, one.host));
  }
  return problems;
}

std::vector<Endpoint> withWorkingAddresses(Operation& operation,
                                           const std::vector<Endpoint>& published,
                                           std::vector<Endpoint> fresh) {
  const auto problems = checkNewAddresses(operation, published, fresh);
  for (Endpoint& one : fresh)
    if (problems.contains(one.instance))
      one.address = std::ranges::find(published, one.instance, &Endpoint::instance)->address;
  return fresh;
}

std::set<std::string> routedPorts(const Manifest& manifest) {
  std::set<std::string> names;
  for (const HttpRoute& route : manifest.routes)
    if (route.redirect_to.empty()) names.insert(route.port);
  return names;
}

std::map<Placed, std::string> checkReachableFromProxies(Operation& operation,
                                                        const Manifest& manifest,
                                                        const std::vector<Endpoint>& fresh) {
  std::map<Placed, std::string> problems;
  if (!operation.inventory().ingress) return problems;
  const std::vector<HostName> proxies = operation.inventory().ingress->hosts;
  for (const std::string& port : routedPorts(manifest)) {
    const auto is_reached = [&](const Endpoint& one) {
      return std::ranges::any_of(
          proxies, [&](const HostName& proxy) { return mayReach(operation, proxy, one, port); });
    };
    if (proxies.empty() || std::ranges::any_of(fresh, is_reached)) continue;
    for (const Endpoint& one : fresh)
      problems[{one.instance, one.host}] = fmt::format(
          "the ingress on {} cannot reach port {} at {}:{}; open the services' ports between these "
          "hosts, or give {} another `advertise` in cluster.yaml",
          fmt::join(proxies, ", "), port, one.address, one.ports.at(port), one.host);
  }
  return problems;
}

}  // namespace cctl::ops
