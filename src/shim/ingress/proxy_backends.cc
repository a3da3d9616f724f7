#include "shim/ingress/proxy_backends.h"

#include <algorithm>

#include "base/digest.h"
#include "model/core/route.h"
#include "model/core/route_users.h"

namespace cctl::shim {
namespace {

constexpr int kMostWaitingRequests = 1000;
constexpr Millis kShortestTunnelTimeout = std::chrono::hours(1);

// A check ends with a FIN. A reset is not repeated if it is lost, and a worker of the program would
// then wait for a request forever.
constexpr char kConnectCheck[] = "  option tcp-check\n  tcp-check connect linger\n";
// Sends the preface and empty settings, and expects the server's settings (RFC 9113, section 3.4).
// The long timeout is for a busy server, and does not apply to the connection.
constexpr char kHttp2Check[] =
    "  tcp-check send-binary 505249202a20485454502f322e300d0a0d0a534d0d0a0d0a000000040000000000\n"
    "  tcp-check expect min-recv 9 rbinary ^......04\n"
    "  timeout check 10s\n";

bool backendHas(const std::string& backend, std::string_view mark) {
  return backend.find(mark, poolOfBackend(backend).size()) != std::string::npos;
}

std::string textOf(const ProxyTexts& texts, const std::string& digest) {
  return texts.contains(digest) ? texts.at(digest) : "";
}

// One word of the config, whatever the text has.
std::string escapedWord(std::string_view text) {
  std::string word;
  for (const char c : text)
    word += isAlphanumericOr("", {&c, 1}) ? std::string(1, c)
                                          : fmt::format("\\x{:02x}", static_cast<unsigned char>(c));
  return word;
}

std::string userList(const std::string& name, const RouteUsers& users) {
  std::string text = fmt::format("\nuserlist {}\n", name);
  for (const auto& [user, hash] : users)
    text += fmt::format("  user {} password '{}'\n", user, hash);
  return text;
}

std::string redirectRules(const protocol::IngressTable& table, const std::string& host) {
  const bool is_https = std::ranges::any_of(table.routes, [&](const protocol::IngressRoute& one) {
    return one.host == host && one.https;
  });
  const auto rule = [&](const char* scheme, const char* condition) {
    return fmt::format("  http-request redirect code 308 location {}://{}%[pathq]{}\n", scheme,
                       host, condition);
  };
  // A browser that kept the redirect would loop once the two names are swapped.
  const std::string uncached = "  http-after-response set-header Cache-Control no-cache\n";
  if (is_https) return uncached + rule("https", "");
  return uncached + rule("https", " if { req.hdr(x-forwarded-proto) -i https }") + rule("http", "");
}

}  // namespace

std::string proxyPoolName(const protocol::IngressRoute& route) {
  return route.service + ":" + route.port;
}

std::string proxyRouteKey(const protocol::IngressRoute& route) {
  return sha256Hex(fmt::format("{} {}{}", route.service, route.host, route.path)).substr(0, 16);
}

std::string proxyBackendName(const protocol::IngressRoute& route) {
  const protocol::RouteOptions& options = route.options;
  if (options == protocol::RouteOptions()) return proxyPoolName(route);
  if (!options.redirect_to.empty())
    return fmt::format("redirect-{:.12}", sha256Hex(options.redirect_to));
  return fmt::format("{}{}{}:{:.12}", proxyPoolName(route), options.sticky ? ":sticky" : "",
                     options.h2c ? ":h2c" : "",
                     sha256Hex(fmt::format("{} {} {} {}", options.timeout.count(),
                                           options.basic_auth, options.users, options.page)));
}

std::string poolOfBackend(const std::string& backend) {
  return backend.substr(0, backend.find(':', backend.find(':') + 1));
}

bool isStickyBackend(const std::string& backend) { return backendHas(backend, ":sticky:"); }

// The checks keep requests away from a dead host while it is still published. An idle HTTP/2
// connection would hold up a drain.
std::string proxyServerOptions(const std::string& backend) {
  return fmt::format(
      "check inter 2s downinter 500ms rise 1 fall 2 observe layer4 error-limit 3 on-error "
      "mark-down{}",
      backendHas(backend, ":h2c:") ? " proto h2 pool-max-conn 0" : "");
}

std::string proxyServerName(std::string target) {
  std::erase_if(target, [](char c) { return c == '[' || c == ']'; });
  return target;
}

std::string backendRules(const protocol::IngressTable& table, const protocol::IngressRoute& route,
                         const ProxyTexts& texts) {
  const protocol::RouteOptions& options = route.options;
  const std::string name = proxyBackendName(route);
  std::string text = fmt::format("\nbackend {}\n", name);
  if (!options.redirect_to.empty()) return text + redirectRules(table, options.redirect_to);
  if (const Result<RouteUsers> users = parseRouteUsers(textOf(texts, options.users)))
    text = fmt::format("{}{}  http-request auth realm {} unless {{ http_auth({}) }}\n",
                       userList(name, *users), text, route.service, name);
  else if (options.basic_auth)
    text += "  http-request deny deny_status 503\n";
  text += kConnectCheck;
  if (options.h2c) text += kHttp2Check;
  // The cookie's value depends only on the server's address, so all proxies agree on it.
  if (options.sticky)
    text += fmt::format(
        "  cookie clusterctl-{0}-{1} insert indirect nocache dynamic httponly attr SameSite=Lax\n"
        "  dynamic-cookie-key {0}\n",
        route.service, route.port);
  if (options.timeout > Millis(0))
    text += fmt::format("  timeout server {}\n  timeout tunnel {}\n", options.timeout.count(),
                        std::max(options.timeout, kShortestTunnelTimeout).count());
  if (const std::string page = textOf(texts, options.page); !page.empty())
    text += fmt::format(
        "  http-error status 503 content-type 'text/html; charset=utf-8' string {} hdr "
        "cache-control no-store\n",
        escapedWord(page));
  // be_conn_free is -1 while a server without `maxconn` is up. Each waiting request tries once a
  // second.
  return text + fmt::format(
                    "  http-request deny deny_status 503 if {{ be_conn_free ge 0 }} {{ "
                    "srv_sess_rate({}) ge {} }}\n",
                    kWaitingServer, kMostWaitingRequests);
}

std::string backendServers(const std::string& backend, const ServerPool& pool,
                           const BackupAddresses& backups) {
  std::string text = fmt::format(
      "  server {0} {1} backup ssl verify none maxconn 100000{4}\n"
      "  server {2} {3} backup maxconn 100000{4}\n",
      kWaitingServer, backups.waiting, kSuccessorServer, backups.successor,
      pool.is_stopped ? " disabled" : "");
  for (const std::string& target : pool.targets)
    text += fmt::format("  server {} {} {}\n", proxyServerName(target), target,
                        proxyServerOptions(backend));
  return text;
}

}  // namespace cctl::shim
