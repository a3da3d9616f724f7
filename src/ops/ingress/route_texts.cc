#include "ops/ingress/route_texts.h"

#include <algorithm>

#include "base/digest.h"
#include "model/core/route_users.h"
#include "ops/ingress/ingress_hosts.h"
#include "ops/ingress/ingress_rules.h"
#include "ops/ingress/ingress_table.h"
#include "ops/secrets/secret_values.h"

namespace cctl::ops {
namespace {

Result<void> storeText(Operation& operation, const std::string& key, const std::string& text,
                       IngressRecord& record) {
  if (record.texts.contains(key) && record.texts.at(key) == sha256Hex(text)) return {};
  CCTL_TRY(const std::string secret, storeIngressSecret(operation, record, text));
  record.texts[key] = secret;
  return {};
}

Result<void> storeUsers(Operation& operation, const HttpRoute& route, const SecretValues& values,
                        IngressRecord& record) {
  const auto text = values.find(route.auth_secret);
  if (text == values.end())
    return fail(Code::kNotFound, "no reachable host keeps the secret of `route.basic_auth`");
  if (const auto users = parseRouteUsers(text->second); !users)
    return fail(users.error().context("the secret of `route.basic_auth`"));
  return storeText(operation, usersKey(route), text->second, record);
}

bool hasDeployedPassword(const IngressRecord& record, const HttpRoute& route) {
  const HttpRoute* owner = ownerOf(record, route);
  return owner != nullptr && !owner->auth_secret.empty();
}

}  // namespace

Result<void> storePages(Operation& operation, const std::vector<HttpRoute>& routes,
                        const std::map<std::string, Template>& files, IngressRecord& record) {
  for (const HttpRoute& route : routes)
    if (const auto file = files.find(route.page); file != files.end())
      CCTL_CHECK(storeText(operation, pageKey(route), file->second.text, record));
  return {};
}

void refreshRouteTexts(Operation& operation, IngressRecord& record) {
  std::erase_if(record.guards, [&](const HttpRoute& guard) {
    return hasDeployedPassword(record, guard) || !record.specs.contains(guard.service);
  });
  std::set<std::string> needed;
  for (const HttpRoute& route : record.routes) {
    needed.insert(pageKey(route));
    if (route.auth_secret.empty() || !needed.insert(usersKey(route)).second) continue;
    const auto stored =
        currentStoredValues(operation, ServiceName(route.service), {{route.auth_secret, {}}})
            .and_then([&](const SecretValues& values) {
              return storeUsers(operation, route, values, record);
            });
    if (!stored) record.unread[route.service] = stored.error().message;
  }
  for (const HttpRoute& guard : record.guards) needed.insert(usersKey(guard));
  std::erase_if(record.texts, [&](const auto& one) { return !needed.contains(one.first); });
}

Result<void> addGuards(Operation& operation, const Manifest& manifest, const SecretValues& secrets,
                       IngressRecord& record) {
  const std::string& service = manifest.service.str();
  // Without a deployed route, no request reaches the new instances.
  if (std::ranges::count(record.routes, service, &HttpRoute::service) == 0) return {};
  for (const HttpRoute& route : manifest.routes) {
    if (route.auth_secret.empty() || hasDeployedPassword(record, route)) continue;
    CCTL_CHECK(storeUsers(operation, route, secrets, record));
    const auto same = std::ranges::find(record.guards, route.address(), &HttpRoute::address);
    (same == record.guards.end() ? record.guards.emplace_back() : *same) = route;
  }
  return {};
}

Result<void> dropAbandonedGuards(Operation& operation, const std::set<ServiceName>* only,
                                 IngressRecord& record) {
  const ServiceMap& services = operation.inventory().services;
  for (const HttpRoute& guard : std::vector(record.guards)) {
    const ServiceName service(guard.service);
    if (only != nullptr && !only->contains(service)) continue;
    if (services.contains(service) &&
        std::ranges::any_of(services.at(service).routes, [&](const HttpRoute& one) {
          return one.address() == guard.address() && !one.auth_secret.empty();
        }))
      continue;
    CCTL_TRY(const Desired desired, readDesired(operation.registers, service));
    if (desired.rolling_to.empty() && !record.unread.contains(guard.service))
      std::erase(record.guards, guard);
  }
  return {};
}

}  // namespace cctl::ops
