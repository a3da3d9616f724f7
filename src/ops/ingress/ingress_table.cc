#include "ops/ingress/ingress_table.h"

#include <algorithm>
#include <set>

#include "ops/ingress/ingress_rules.h"

namespace cctl::ops {
namespace {

protocol::RouteOptions optionsOf(const IngressRecord& record, const HttpRoute& route) {
  const auto stored = [&](const std::string& key) {
    return record.texts.contains(key) ? record.texts.at(key) : "";
  };
  return {.sticky = route.sticky,
          .h2c = route.h2c,
          .timeout = route.timeout,
          .redirect_to = route.redirect_to,
          .basic_auth = !route.auth_secret.empty(),
          .users = stored(usersKey(route)),
          .page = stored(pageKey(route)),
          .master = route.master};
}

protocol::IngressRoute* longestMatch(std::vector<protocol::IngressRoute>& routes,
                                     const std::string& host, const std::string& path) {
  protocol::IngressRoute* best = nullptr;
  for (protocol::IngressRoute& one : routes)
    if (one.host == host && (one.path == "/" || (path + "/").starts_with(one.path + "/")) &&
        (best == nullptr || one.path.size() > best->path.size()))
      best = &one;
  return best;
}

// Requests for the guard's address go where they went before, but need its password.
void applyGuard(const IngressRecord& record, const HttpRoute& guard,
                std::vector<protocol::IngressRoute>& routes) {
  protocol::IngressRoute* serving = longestMatch(routes, guard.host, guard.path);
  if (serving == nullptr) serving = longestMatch(routes, wildcardHostOf(guard.host), guard.path);
  if (serving == nullptr) return;
  if (serving->host != guard.host || serving->path != guard.path)
    serving = &routes.emplace_back(protocol::IngressRoute(*serving));
  serving->host = guard.host;
  serving->path = guard.path;
  serving->options.basic_auth = true;
  serving->options.users = optionsOf(record, guard).users;
}

// A name that redirects to one without a certificate serves that name's routes itself meanwhile.
void postponeRedirects(protocol::IngressTable& table) {
  std::vector<protocol::IngressRoute> routes;
  const auto is_usable = [&](const protocol::IngressRoute& one) {
    return !one.https || table.certificates.contains(one.host);
  };
  for (const protocol::IngressRoute& route : table.routes) {
    const size_t before = routes.size();
    for (const protocol::IngressRoute& target : table.routes)
      if (target.host == route.options.redirect_to && is_usable(route) && !is_usable(target))
        routes.push_back(
            {route.host, target.path, target.service, target.port, route.https, target.options});
    if (routes.size() == before) routes.push_back(route);
  }
  table.routes = std::move(routes);
}

std::vector<std::string> secretsIn(const IngressRecord& record) {
  std::set<std::string> secrets{record.account};
  for (const auto& [host, one] : record.issued) secrets.insert({one.current.secret, one.order.key});
  for (const auto& [host, one] : record.provided) secrets.insert(one.secret);
  for (const auto& [key, secret] : record.texts) secrets.insert(secret);
  secrets.erase("");
  return {secrets.begin(), secrets.end()};
}

}  // namespace

std::string usersKey(const HttpRoute& route) {
  return fmt::format("{}/users/{}", route.service, route.auth_secret);
}
std::string pageKey(const HttpRoute& route) {
  return fmt::format("{}/page/{}", route.service, route.page);
}

protocol::IngressTable ingressTableOf(const IngressRecord& record) {
  protocol::IngressTable table{.trusted_proxies = record.trusted_proxies,
                               .thumbprint = record.directory.empty() ? "" : record.thumbprint,
                               .secrets = secretsIn(record),
                               .health_path = record.health_path,
                               .proxy_protocol = record.proxy_protocol,
                               .stopped = record.stopped};
  for (const HttpRoute& route : record.routes) {
    if (ownerOf(record, route) != &route) continue;
    table.routes.push_back({route.host, route.path, route.service, route.port,
                            !servesPlainHttp(record, route.host), optionsOf(record, route)});
    if (const std::string secret = servedCertificate(record, route.host).secret; !secret.empty())
      table.certificates[route.host] = secret;
  }
  for (const HttpRoute& guard : record.guards) applyGuard(record, guard, table.routes);
  postponeRedirects(table);
  return table;
}

}  // namespace cctl::ops
