#include "ops/ingress/trial_visits.h"

#include "ops/core/probe.h"
#include "protocol/diagnostics.h"

namespace cctl::ops {
namespace {

constexpr size_t kMostVisitedRoutes = 4;
constexpr Millis kVisitAgainAfter{500};

int statusOfVisit(const Execution& run, const Running& instance, const HttpProbe& get) {
  Operation& operation = run.operation;
  const Port* port = run.manifest().findPort(get.port);
  if (port == nullptr || !instance.ports.contains(get.port) ||
      !operation.inventory().hosts.contains(instance.host))
    return 0;
  const Result<HostConnection*> host = operation.fleet.await(instance.host);
  if (!host) return 0;
  const protocol::ReachRequest request{
      .address = port->local ? "127.0.0.1" : (*host)->published_address,
      .ports = {instance.ports.at(get.port)},
      .host = get.host,
      .path = get.path};
  const auto reply =
      askHost<protocol::ReachReply>(operation.fleet, instance.host, request, operation.cancel);
  return reply ? reply->status : 0;
}

// The host name with which to visit the program. Empty if the manifest has none that the program
// must know.
std::string siteNameFor(const Manifest& manifest, const HttpProbe& probe) {
  if (!probe.host.empty()) return probe.host;
  for (const HttpRoute& route : manifest.routes)
    if (route.redirect_to.empty() && !isWildcardHost(route.host)) return route.host;
  return "";
}

bool oldVersionAnswers(const Execution& run, const HttpProbe& get) {
  const ServiceEndpoints old =
      readEndpoints(run.operation.registers, run.service()).value_or(ServiceEndpoints());
  const auto ready = std::ranges::find(old.endpoints, EndpointState::kReady, &Endpoint::state);
  const int status = ready == old.endpoints.end() ? 0 : statusOfVisit(run, instanceAt(*ready), get);
  return status != 0 && status < 500;
}

}  // namespace

Running instanceAt(const Endpoint& endpoint) {
  return {.host = endpoint.host,
          .version = endpoint.version,
          .ports = {endpoint.ports.begin(), endpoint.ports.end()}};
}

// Requests the path of each route. Any name can stand for a wildcard, because both versions get the
// same requests.
RouteStatuses visitRoutes(const Execution& run, const Running& instance) {
  RouteStatuses statuses;
  for (const HttpRoute& route : run.manifest().routes) {
    if (!route.redirect_to.empty() || statuses.size() == kMostVisitedRoutes) continue;
    const std::string site = isWildcardHost(route.host) ? "www" + route.host.substr(1) : route.host;
    statuses[site + route.path] =
        statusOfVisit(run, instance, {.port = route.port, .path = route.path, .host = site});
  }
  return statuses;
}

Rejection findRejection(const RouteStatuses& old, const RouteStatuses& fresh) {
  Rejection found;
  for (const auto& [address, before] : old) {
    const int now = fresh.contains(address) ? fresh.at(address) : 0;
    if (before < 200 || before >= 500 || now / 100 != 4 || now == before) continue;
    found = {
        .text = fmt::format("a GET of {} gets {} from the new version, and {} from the old one",
                            address, now, before),
        .is_fault = before < 400 || (now != 401 && now != 403)};
    if (found.is_fault) break;
  }
  return found;
}

Result<void> checkPastRedirect(const Execution& run, const Running& instance,
                               const std::string& answer) {
  const auto* probe = std::get_if<HttpProbe>(&run.manifest().health.ready);
  const std::string redirect = answer.substr(answer.find(' ') + 1, 3);
  if (probe == nullptr || !probe->statuses.empty() || !redirect.starts_with('3') ||
      !run.policy.is_supervised)
    return {};
  HttpProbe get = *probe;
  get.host = siteNameFor(run.manifest(), *probe);
  const Timer timer(run.operation.runtime(), run.manifest().health.start_timeout);
  int status = statusOfVisit(run, instance, get);
  // Without a site's name, an error counts only if the old version has none. A healthy program may
  // fail for the name localhost.
  const bool counts = !get.host.empty() || (status >= 500 && oldVersionAnswers(run, get));
  while (status >= 500 && counts) {
    if (timer.passed())
      return fail(Code::kFailed,
                  "its readiness check gets a redirect, and behind that https://{}{} answers {}",
                  get.host.empty() ? "localhost" : get.host, get.path, status);
    CCTL_CHECK(run.operation.runtime().sleep(kVisitAgainAfter, run.operation.cancel));
    if (const int next = statusOfVisit(run, instance, get); next != 0) status = next;
  }
  if (status / 100 != 2)
    run.operation.warnOnce(
        run.service().str(),
        fmt::format("its readiness check of {0} passes only by a redirect ({1}), which does not "
                    "show that it "
                    "works{2}; check a path that answers 200, or accept this with `status: [{1}]`",
                    probe->path, redirect,
                    status >= 500
                        ? fmt::format(", and with HTTPS it answers {} for localhost", status)
                        : ""));
  return {};
}

}  // namespace cctl::ops
