#include "model/config/rollback_spec.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>
#include "model/render/member_uses.h"

namespace cctl {
namespace {

Json keysOfManifest(const Manifest& manifest) { return Json::parse(manifest.source.canonical()); }

// For a key that takes one value or a list.
Json listUnder(const Json& map, const char* key) {
  const Json value = map.value(key, Json::array());
  return value.is_array() ? value : Json::array({value});
}

void copyKey(const Json& from, const char* key, Json& to) {
  to.erase(key);
  if (from.contains(key)) to[key] = from.at(key);
}

void keepPlacement(const Manifest& then, const Manifest& now, Json& keys) {
  const Json today = keysOfManifest(now);
  for (const char* key : {"upgrade", "failover", "tags"}) copyKey(today, key, keys);
  const bool creates_mount =
      then.container &&
      std::ranges::any_of(then.container->mounts, [](const auto& one) { return one.create; });
  if ((!then.isJob() || now.isJob()) && !(then.isTask() && now.place.count > 1) &&
      !(then.isReplicaSet() && now.isGuest()) && (!creates_mount || now.place.hosts.size() == 1))
    copyKey(today, "place", keys);
  const bool keeps_own_data =
      then.isReplicaSet() || (then.container && !then.container->volumes.empty() &&
                              !today.contains("stateful") && !now.isGuest());
  if (then.isReplicaSet() && !now.isReplicaSet()) copyKey(keysOfManifest(then), "upgrade", keys);
  if (!keeps_own_data) copyKey(today, "stateful", keys);

  if ((now.isGuest() || now.stateful) && !keeps_own_data) copyKey(today, "data_of", keys);
  if (now.isGuest() && !then.isGuest()) copyKey(today, "user", keys);
  const bool is_stateful = keeps_own_data ? then.stateful : now.stateful;
  const bool runs_alone = then.isJob() || is_stateful;
  const bool may_fail_over = !is_stateful && !then.isTask() && (!then.isJob() || now.isJob());
  if ((!may_fail_over || keys.contains("data_of")) && now.failover) keys.erase("failover");
  const bool may_overlap = !runs_alone || (now.overlaps() && !then.isJob() && !then.isReplicaSet());
  if ((!may_overlap || !then.allPortsShareable()) &&
      now.upgrade.order == UpgradeOrder::kStartFirst && keys.contains("upgrade"))
    keys["upgrade"].erase("order");
}

// The routes whose passwords count for a host name. A name that the service no longer has leads to
// the same program, so it gets the passwords of all names.
std::vector<HttpRoute> routesGuarding(const Manifest& now, const std::string& host) {
  std::vector<HttpRoute> own;
  std::vector<HttpRoute> others;
  for (HttpRoute route : now.routes) {
    if (!route.redirect_to.empty()) continue;
    if (std::exchange(route.host, host) == host)
      own.push_back(std::move(route));
    else if (!route.auth_secret.empty())
      others.push_back(std::move(route));
  }
  return own.empty() ? others : own;
}

using PathSecrets = std::map<std::string, std::string>;  // "": no password

// The paths into which an earlier route must be split, with their secrets. It has its own path.
PathSecrets passwordsFor(const HttpRoute& route, const Manifest& then, const Manifest& now) {
  const std::vector<HttpRoute> guards = routesGuarding(now, route.host);
  const auto secret_at = [&](const std::string& path) {
    const HttpRoute* guard = routeServing(guards, route.host, path);
    return guard != nullptr && !guard->auth_secret.empty() ? guard->auth_secret : route.auth_secret;
  };
  PathSecrets all{{route.path, secret_at(route.path)}};
  for (const HttpRoute& guard : guards)
    if (routeServing(then.routes, route.host, guard.path) == &route)
      all[guard.path] = secret_at(guard.path);
  const bool is_uniform =
      std::ranges::all_of(all, [&](const auto& one) { return one.second == all.at(route.path); });
  return is_uniform ? PathSecrets{{route.path, all.at(route.path)}} : all;
}

void keepSecretSource(const std::string& name, const Manifest& then, const Manifest& now,
                      Json& keys) {
  const Json today = keysOfManifest(now);
  if (then.secret_sources.contains(name)) return;
  if (!now.secret_sources.contains(name) && !then.secrets_from)
    copyKey(today, "secrets_from", keys);
  for (const Json& sources : listUnder(today, "secrets")) {
    if (!sources.contains(name)) continue;
    Json& own = keys["secrets"];
    (own.is_array() ? own.emplace_back() : own)[name] = sources.at(name);
  }
}

void keepPasswords(const Manifest& then, const Manifest& now, Json& keys) {
  Json entries = Json::array();
  std::set<std::string> added;
  for (Json entry : listUnder(keys, "route")) {
    const std::string own_path = parseRoutePath(entry.value("path", "/")).value();
    for (const Json& host : listUnder(entry, "host")) {
      const HttpRoute& route =
          *routeServing(then.routes, parseRouteHost(host.get<std::string>()).value(), own_path);
      for (const auto& [path, secret] : passwordsFor(route, then, now)) {
        Json& part = entries.emplace_back(entry);
        entry.erase("redirect_from");  // it leads to the first host
        part.update({{"host", host}, {"path", path}});
        if (secret == route.auth_secret) continue;
        part["basic_auth"] = "{{secret." + secret + "}}";
        added.insert(secret);
      }
    }
  }
  if (!added.empty()) keys["route"] = std::move(entries);
  for (const std::string& name : added) keepSecretSource(name, then, now, keys);
}

// Of one entry of `route`: the names under `key` that the earlier manifest does not serve.
Json namesUnknownTo(const Manifest& then, const Json& entry, const char* key) {
  Json names = Json::array();
  for (const Json& name : listUnder(entry, key))
    if (std::ranges::count(then.routes, parseRouteHost(name.get<std::string>()).value(),
                           &HttpRoute::host) == 0)
      names.push_back(name);
  return names;
}

void addNewerNames(const Manifest& then, Json entry, Json& entries) {
  const Json target = listUnder(entry, "host").front();
  const Json redirected = namesUnknownTo(then, entry, "redirect_from");
  entry["host"] = namesUnknownTo(then, entry, "host");
  entry.erase("redirect_from");
  entry.erase("unavailable_page");  // the earlier spec may lack that file
  if (!entry["host"].empty()) entries.push_back(entry);
  for (Json& one : entries) {
    if (redirected.empty() || listUnder(one, "host").front() != target) continue;
    one["redirect_from"] = listUnder(one, "redirect_from");
    for (const Json& name : redirected) one["redirect_from"].push_back(name);
    return;
  }
}

// Today's backups go on, unless their commands need something that the earlier manifest lacks.
Result<Spec> withBackupOf(const Manifest& now, Spec then, const Json& keys) {
  Json merged = keys;
  copyKey(keysOfManifest(now), "backup", merged);
  if (!now.backup) return withManifest(then, merged);
  const Manifest& old = then.manifest;
  std::vector<TemplateText> words = now.backup->dump;
  words.append_range(now.backup->load);
  bool fits = old.container.has_value() == now.container.has_value();
  for (const std::string& name : membersNamedIn(words, "port"))
    fits &= old.findPort(name) != nullptr;
  for (const std::string& name : membersNamedIn(words, "vars"))
    fits &= old.setsVariable(name) || !now.setsVariable(name);
  for (const std::string& name : membersNamedIn(words, "secret"))
    keepSecretSource(name, old, now, merged);
  then.manifest.backup = now.backup;  // for its repository
  Result<Spec> spec = withManifest(then, merged);
  return fits && spec ? spec : withManifest(then, keys);
}

}  // namespace

const HttpRoute* routeServing(const std::vector<HttpRoute>& routes, const std::string& host,
                              const std::string& path) {
  const HttpRoute* best = nullptr;
  for (const HttpRoute& one : routes)
    if (one.host == host && (one.path == "/" || (path + "/").starts_with(one.path + "/")) &&
        (best == nullptr || one.path.size() > best->path.size()))
      best = &one;
  if (best == nullptr && host != wildcardHostOf(host))
    return routeServing(routes, wildcardHostOf(host), path);
  return best;
}

Result<Spec> placedAsNow(const Spec& then, const Manifest& now) {
  Json keys = keysOfManifest(then.manifest);
  keepPlacement(then.manifest, now, keys);
  keepPasswords(then.manifest, now, keys);
  CCTL_TRY(Spec merged, withBackupOf(now, then, keys));
  if (merged.manifest.routes == then.manifest.routes ||
      !std::ranges::is_permutation(merged.manifest.routes, now.routes))
    return merged;
  // In today's spelling, the spec can equal the inventory's.
  copyKey(keysOfManifest(now), "route", keys);
  return withBackupOf(now, then, keys).value_or(merged);
}

Spec withNewerHostNames(const Spec& then, const Manifest& now) {
  std::set<std::string> secrets;
  for (const HttpRoute& route : now.routes)
    secrets.insert({route.cert_secret, route.key_secret, route.auth_secret});
  secrets.erase("");
  Spec merged = then;
  for (const Json& entry : listUnder(keysOfManifest(now), "route")) {
    Json keys = keysOfManifest(merged.manifest);
    Json entries = listUnder(keys, "route");
    addNewerNames(then.manifest, entry, entries);
    if (entries == listUnder(keys, "route")) continue;
    keys["route"] = std::move(entries);
    for (const std::string& secret : secrets) keepSecretSource(secret, merged.manifest, now, keys);
    merged = withManifest(merged, keys).value_or(merged);
  }
  return merged;
}

bool differsOnlyInPlace(const Spec& then, const Spec& now) {
  Json keys = keysOfManifest(then.manifest);
  copyKey(keysOfManifest(now.manifest), "place", keys);
  const Result<Spec> moved = withManifest(then, keys);
  return moved && hasSameKeys(*moved, now);
}

bool runsTheSame(const Spec& then, const Spec& now) {
  Result<Spec> merged = placedAsNow(then, now.manifest);
  // It ran as root without saying so.
  if (merged && merged->manifest.user.empty() && !merged->manifest.container &&
      now.manifest.user == "root") {
    Json keys = keysOfManifest(merged->manifest);
    keys["user"] = "root";
    merged = withManifest(*merged, keys);
  }
  return merged && hasSameKeys(*merged, now);
}

}  // namespace cctl
