#include "ops/queries/service_dialer.h"

#include <algorithm>

#include "model/render/links.h"
#include "ops/queries/known_names.h"

namespace cctl::ops {
namespace {

constexpr Millis kTunnelStepTimeout{10'000};

// Ready ones first. An operator may well want to look into an unhealthy instance.
Result<std::vector<Endpoint>> rankForTunnel(std::vector<Endpoint> endpoints,
                                            const ServicePort& target, const HostName& current) {
  std::erase_if(endpoints, [&](const Endpoint& one) {
    return !one.ports.contains(target.port) ||
           (target.index && *target.index != one.instance.index);
  });
  if (endpoints.empty())
    return fail(Code::kNotFound, "{} has no endpoint with the port {}; see 'clusterctl status {}'",
                Target{target.service, target.index}.text(), target.port, target.service);
  std::ranges::stable_sort(endpoints, {}, [&](const Endpoint& one) {
    return std::pair(one.state != EndpointState::kReady, one.host != current);
  });
  return endpoints;
}

}  // namespace

Result<std::shared_ptr<HostConnection>> ServiceDialer::sessionTo(const HostName& host) {
  CCTL_CHECK(hosts_.inventory().host(host.str()));
  std::unique_lock lock(mutex_);
  const auto is_open = [](const auto& one) {
    return one && !one->linkFailure() && !one->shim->failure();
  };
  std::mutex& login = logins_[host];
  lock.unlock();
  const std::lock_guard only_login(login);  // a dead host holds up no other
  lock.lock();
  if (is_open(sessions_[host])) return sessions_[host];
  failed_.insert(host);
  lock.unlock();
  CCTL_TRY(const std::shared_ptr<HostConnection> session,
           hosts_.connectAgain(host, hosts_.cancel()));
  lock.lock();
  failed_.erase(host);
  return sessions_[host] = session;
}

std::vector<HostName> ServiceDialer::hostsToAsk() {
  constexpr size_t kMostHostsAsked = 8;
  const std::lock_guard lock(mutex_);
  std::vector<HostName> order{current_};
  order.append_range(hosts_.inventory().registry_hosts);
  order.append_range(hosts_.inventory().host_order);
  std::set<HostName> seen{HostName()};
  std::erase_if(order, [&](const HostName& host) { return !seen.insert(host).second; });
  order.resize(std::min(order.size(), kMostHostsAsked));
  std::ranges::stable_sort(order, {}, [&](const HostName& host) { return failed_.contains(host); });
  return order;
}

Result<protocol::PrimaryReply> ServiceDialer::askForPrimary(const HostName& host) {
  constexpr Millis kAnswerWithin{3'000};
  CCTL_TRY(const std::shared_ptr<HostConnection> session, sessionTo(host));
  for (const Deadline end = Deadline::in(kTunnelStepTimeout);;) {
    CCTL_TRY(auto reply, session->shim->call<protocol::PrimaryReply>(
                             protocol::PrimaryRequest{target_.service.str()},
                             Deadline::in(kAnswerWithin), hosts_.cancel()));
    if (reply.is_settled || end.passed()) return reply;
    CCTL_CHECK(hosts_.runtime().sleep(Millis(50), hosts_.cancel()));
  }
}

// One host may be cut off from the others, so it takes two to say that there is none.
Result<int> ServiceDialer::findPrimary() {
  HostErrors errors;
  int denials = 0;
  for (const HostName& host : hostsToAsk()) {
    const Result<protocol::PrimaryReply> reply = askForPrimary(host);
    if (reply && reply->index) return *reply->index;
    if (reply && ++denials == 2) break;
    if (reply) continue;
    if (reply.error().code == Code::kCancelled) return fail(reply.error());
    errors.emplace(host, reply.error());
    const std::lock_guard lock(mutex_);
    failed_.insert(host);
  }
  if (denials == 0) return fail(describeHostErrors(errors));
  return fail(Code::kRefused,
              "{0} has no primary, or several; see 'clusterctl status {0}', or name an instance",
              target_.service);
}

Result<std::vector<Endpoint>> ServiceDialer::findCandidates(std::optional<int> index) {
  std::unique_lock lock(mutex_);
  const HostName current = current_;
  lock.unlock();
  ServicePort target = target_;
  target.index = index;
  HostErrors errors;
  for (const HostName& host : hostsToAsk()) {
    const auto ask = [&](const std::shared_ptr<HostConnection>& session) {
      return session->shim->call<protocol::NamesReply>(
          protocol::NamesRequest{target_.service.str()}, Deadline::in(kTunnelStepTimeout),
          hosts_.cancel());
    };
    auto known = endpointsIn(sessionTo(host).and_then(ask), target_.service);
    if (known) return rankForTunnel(std::move(known->endpoints), target, current);
    if (known.error().code == Code::kCancelled) return fail(known.error());
    errors.emplace(host, known.error());
  }
  return fail(describeHostErrors(errors));
}

// The published address comes before loopback, which servers trust. It comes last if the host did
// not have it at login: it is then behind NAT, or has arrived since.
Result<ServiceDialer::Dialed> ServiceDialer::dialEndpoint(const Endpoint& endpoint) {
  CCTL_TRY(const std::shared_ptr<HostConnection> session, sessionTo(endpoint.host));
  std::vector<std::string> addresses{kLinkHost, "::1"};
  const bool is_own = std::ranges::count(session->hello.addresses, endpoint.address) > 0;
  if (!target_.is_local)
    addresses.insert(is_own ? addresses.begin() : addresses.end(), endpoint.address);
  const int port = endpoint.ports.at(target_.port);
  std::string refusal;
  for (const std::string& address : addresses) {
    auto stream =
        session->link->openTcp(address, port, Deadline::in(kTunnelStepTimeout), hosts_.cancel());
    if (stream) return Dialed{endpoint, session, std::move(*stream)};
    if (stream.error().code != Code::kFailed) return fail(stream.error());
    if (refusal.empty()) refusal = stream.error().message;
  }
  return fail(Code::kFailed,
              "cannot connect to port {} of {} on {}: {}; the instance must run, and sshd must "
              "have AllowTcpForwarding on",
              port, endpoint.instance, endpoint.host, refusal);
}

Result<ServiceDialer::Dialed> ServiceDialer::dial(std::optional<int> index) {
  CCTL_TRY(const std::vector<Endpoint> candidates, findCandidates(index));
  std::optional<Error> first_error;
  for (const Endpoint& endpoint : candidates) {
    Result<Dialed> dialed = dialEndpoint(endpoint);
    const std::lock_guard lock(mutex_);
    current_ = dialed ? endpoint.host : HostName();
    if (dialed || dialed.error().code == Code::kCancelled) return dialed;
    if (!first_error) first_error = dialed.error();
  }
  return fail(*first_error);
}

}  // namespace cctl::ops
