#include "ops/ingress/route_changes.h"

#include <algorithm>

#include "base/digest.h"
#include "ops/ingress/ingress_table.h"

namespace cctl::ops {
namespace {

bool isPageEdited(const IngressRecord& deployed, const HttpRoute& route,
                  const std::map<std::string, Template>& files) {
  const auto stored = deployed.texts.find(pageKey(route));
  return stored != deployed.texts.end() && files.contains(route.page) &&
         stored->second != sha256Hex(files.at(route.page).text);
}

// Empty if nothing changes.
std::string editOfRoute(const HttpRoute& old, const HttpRoute& route, bool is_page_edited) {
  const bool keeps_access = old.auth_secret.empty() == route.auth_secret.empty();
  std::vector<std::string_view> keys;
  const auto name = [&](const char* key, bool differs) {
    if (differs) keys.emplace_back(key);
  };
  name("port", old.port != route.port);
  name("protocol", old.h2c != route.h2c);
  name("sticky", old.sticky != route.sticky);
  name("timeout", old.timeout != route.timeout);
  name("tls", old.cert_secret != route.cert_secret || old.key_secret != route.key_secret);
  name("redirect_from", old.redirect_to != route.redirect_to);
  name("basic_auth", keeps_access && old.auth_secret != route.auth_secret);
  name("unavailable_page", old.page != route.page || is_page_edited);
  std::vector<std::string> parts;
  if (!keeps_access)
    parts.emplace_back(route.auth_secret.empty() ? "loses its password" : "gets a password");
  if (!keys.empty()) parts.push_back(fmt::format("changes: {}", fmt::join(keys, ", ")));
  return parts.empty() && old != route ? "changes" : fmt::format("{}", fmt::join(parts, ", and "));
}

}  // namespace

std::vector<std::string> routeChanges(const IngressRecord& deployed, const ServiceName& service,
                                      const std::vector<HttpRoute>& after,
                                      const std::map<std::string, Template>& files) {
  std::vector<HttpRoute> before = deployed.routes;
  std::erase_if(before, [&](const HttpRoute& one) { return one.service != service.str(); });
  std::vector<std::string> changes;
  const auto add = [&](const HttpRoute& route, const std::string& what) {
    if (!what.empty()) changes.push_back(fmt::format("route {} {}", route.address(), what));
  };
  for (const HttpRoute& route : after)
    if (const auto old = std::ranges::find(before, route.address(), &HttpRoute::address);
        old == before.end())
      add(route, route.auth_secret.empty() ? "is added" : "is added, with a password");
    else
      add(route, editOfRoute(*old, route, isPageEdited(deployed, route, files)));
  for (const HttpRoute& route : before)
    if (std::ranges::count(after, route.address(), &HttpRoute::address) == 0)
      add(route, route.auth_secret.empty() ? "is removed" : "is removed, with its password");
  return changes;
}

}  // namespace cctl::ops
