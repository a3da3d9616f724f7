#include "shim/ingress/proxy_routing.h"

#include <algorithm>
#include <set>
#include <tuple>

#include "model/core/route.h"
#include "shim/ingress/proxy_backends.h"

namespace cctl::shim {
namespace {

// An instance may read //admin, /%61dmin, /Admin, /admin;x or /x/../admin as /admin.
constexpr char kNormalizePath[] =
    R"(  http-request set-var(txn.path) 'path,url_dec,regsub(\x5c,/,g),regsub(";[^/]*",,g),concat(/),regsub(/+,/,g)' if guarded
  http-request deny deny_status 400 if guarded !{ var(txn.path) -m beg / }
  http-request deny deny_status 400 if guarded { var(txn.path) -m sub /./ /../ }
  http-request deny deny_status 400 if guarded { path -m sub %00 '#' }
)";

// Only http-after-response sees the proxy's own errors, and HAProxy 2.6 has no action to count
// there. The fetch sc_inc_gpc1 counts as a side effect.
constexpr char kCountTraffic[] =
    R"(  http-request track-sc0 var(txn.route),field(2,/) table traffic
  http-request set-var(txn.began) date(0,ms)
  http-response set-var(txn.took) date(0,ms),sub(txn.began)
  http-response sc-inc-gpc0(0)
  http-response sc-set-gpt0(0) sc_get_gpt0(0),add(txn.took),and(4294967295) if { var(txn.route) -m found }
  http-response track-sc1 srv_name table unavailable if { status 503 }
  http-response sc-inc-gpc0(1) if { status 503 }
  http-after-response set-var(txn.errors) sc_inc_gpc1(0) if { status ge 500 }
)";

// Counts the open streams of each server, for which a drain does not wait. A gRPC call may get no
// headers for long, and has no server yet when it arrives, so it also counts for its backend.
constexpr char kCountStreams[] =
    R"(  http-request track-sc2 var(txn.route),field(1,/) table streams if { req.hdr(content-type) -i -m beg application/grpc }
  http-response track-sc1 srv_name table streams if { status 101 } || { res.hdr(content-type) -i -m beg text/event-stream application/grpc }
)";

// For host names on which the path decides whether a request needs a password.
std::string guardRules(const std::vector<protocol::IngressRoute>& routes) {
  std::set<std::string> with_password, with_path;
  for (const protocol::IngressRoute& route : routes) {
    if (route.options.basic_auth) with_password.insert(route.host);
    if (route.path != "/") with_path.insert(route.host);
  }
  std::string text;
  std::set<std::string> hosts = with_password;
  hosts.insert(with_path.begin(), with_path.end());
  for (const std::string& host : hosts) {
    // A path without a route of the exact name goes to the wildcard's routes.
    const auto is_in = [&](const std::set<std::string>& set) {
      return set.contains(host) || set.contains(wildcardHostOf(host));
    };
    if (is_in(with_password) && is_in(with_path))
      text += fmt::format("  acl guarded {}\n", hostMatcher(host));
  }
  return text.empty() ? text : text + kNormalizePath;
}

std::string pathCondition(const protocol::IngressRoute& route) {
  if (route.path == "/") return "";
  return fmt::format(" {{ {} -m beg {}/ }}",
                     route.options.basic_auth ? "var(txn.path) -i" : "path,concat(/)", route.path);
}

}  // namespace

std::string hostMatcher(const std::string& host) {
  if (!isWildcardHost(host)) return "var(txn.host) -m str " + host;
  std::string domain;
  for (const char c : host.substr(1)) domain += c == '.' ? "[.]" : std::string(1, c);
  return fmt::format("var(txn.host) -m reg '^[a-z0-9_-]+{}$'", domain);
}

// The last matching rule wins, so exact names and longer paths come last. '*' sorts first.
std::string routeChoiceRules(std::vector<protocol::IngressRoute> routes) {
  std::ranges::sort(routes, {}, [](const protocol::IngressRoute& one) {
    return std::tuple(one.host, one.path.size(), one.options.basic_auth, one.path);
  });
  std::string text = guardRules(routes);
  for (const protocol::IngressRoute& route : routes)
    text += fmt::format("  http-request set-var(txn.route) str({}/{}) if {{ {} }}{}\n",
                        proxyBackendName(route), proxyRouteKey(route), hostMatcher(route.host),
                        pathCondition(route));
  return text;
}

std::string routingRules(std::vector<protocol::IngressRoute> routes,
                         const std::string& once_chosen) {
  return routeChoiceRules(std::move(routes)) + once_chosen + kCountTraffic + kCountStreams;
}

}  // namespace cctl::shim
