#include "model/parse/read_ingress.h"

#include <algorithm>

#include "base/split.h"
#include "base/url.h"
#include "model/core/address_host.h"
#include "model/parse/read_views.h"
#include "model/parse/reader.h"
#include "model/parse/schema.h"
#include "model/render/links.h"
#include "model/render/secret_uses.h"

namespace cctl {
namespace {

// The register `ingress` has every route and the state of its certificate.
constexpr size_t kMostRoutes = 250;

Result<std::string> parseAcmeEmail(std::string_view text) {
  const std::vector<std::string_view> parts = splitAt(text, "@");
  if (parts.size() == 2 && isAlphanumericOr("._+-='", parts[0]) && parseDnsName(parts[1]))
    return std::string(text);
  return fail(Code::kBadInput, "\"{}\" is not an email address; write like ops@example.com",
              printable(text));
}

Result<std::string> parseAcmeDirectory(std::string_view text) {
  if (const Result<Url> url = parseUrl(text); url && url->tls) return std::string(text);
  return fail(Code::kBadInput, "not an https:// URL; write like https://ca.example.com/directory");
}

// The error does not quote the text, which may be a private key.
Result<std::string> parseSecretTag(std::string_view text) {
  constexpr std::string_view kOpen = "{{secret.";
  if (text.starts_with(kOpen) && text.ends_with("}}"))
    if (const auto name = text.substr(kOpen.size(), text.size() - kOpen.size() - 2);
        isPartName(name))
      return std::string(name);
  return fail(Code::kBadInput, "expected one secret; write like \"{{{{secret.NAME}}}}\"");
}

Result<std::string> parseFilledText(std::string_view text) {
  if (text.empty()) return fail(Code::kBadInput, "it is empty; give it a value, or remove it");
  return std::string(text);
}

Result<std::string> parseHealthPath(std::string_view text) {
  if (text == "/") return fail(Code::kBadInput, "it would hide every home page; write like /up");
  return parseRoutePath(text);
}

void readExternalAccount(const Node& node, AcmeSettings& acme, Problems& problems) {
  MapReader map(node, "cluster:ingress.acme.external_account", problems);
  if (const Node* id = map.require("key_id", "the `key_id` that the authority gave you"))
    acme.key_id = readParsed(*id, map.nameOf("key_id"), parseFilledText, problems).value_or("");
  if (const Node* key = map.require("hmac_key", "`hmac_key: \"{{secret.acme_hmac}}\"`"))
    acme.hmac_secret =
        readParsed(*key, map.nameOf("hmac_key"), parseSecretTag, problems).value_or("");
  map.finish();
}

AcmeSettings readAcme(const Node& node, Problems& problems) {
  AcmeSettings acme;
  MapReader map(node, "cluster:ingress.acme", problems);
  if (const Node* email = map.find("email"))
    acme.email = readParsed(*email, "ingress.acme.email", parseAcmeEmail, problems).value_or("");
  if (const Node* url = map.find("directory"))
    acme.directory =
        readParsed(*url, "ingress.acme.directory", parseAcmeDirectory, problems).value_or("");
  if (const Node* file = map.find("ca_file"))
    acme.ca_file = readLocalPath(*file, "ingress.acme.ca_file", problems).value_or("");
  if (const Node* account = map.find("external_account"))
    readExternalAccount(*account, acme, problems);
  const Node* terms = map.require(
      "accept_terms", "`accept_terms: true` if you accept the authority's terms of service");
  if (terms != nullptr && !readTruth(*terms, "ingress.acme.accept_terms", problems).value_or(true))
    problems.add(terms->where(),
                 "ingress.acme.accept_terms: no certificate can be ordered without it",
                 "accept the authority's terms of service, or remove `acme`");
  map.finish();
  return acme;
}

void readRouteTls(const Node& node, const char* path, HttpRoute& route, Problems& problems) {
  MapReader map(node, path, problems);
  const auto read = [&](const char* key) {
    const Node* tag = map.require(key, fmt::format("`{0}: \"{{{{secret.tls_{0}}}}}\"`", key));
    return tag == nullptr
               ? ""
               : readParsed(*tag, map.nameOf(key), parseSecretTag, problems).value_or("");
  };
  route.cert_secret = read("cert");
  route.key_secret = read("key");
  map.finish();
}

std::string readRoutePort(MapReader& map, const Manifest& manifest) {
  Problems& problems = map.problems();
  const std::vector<std::string> tcp = tcpPortNames(manifest);
  const Node* node = map.find("port");
  if (tcp.empty()) {
    problems.add(map.where(), fmt::format("route: {} has no TCP port", manifest.service),
                 "add `ports: {http: auto}`, or move the route to the process that serves it");
    return {};
  }
  const std::string known = fmt::format("set `port` to one of {}", fmt::join(tcp, ", "));
  if (node == nullptr && tcp.size() > 1) {
    problems.add(map.where(), fmt::format("route: {} has several ports", manifest.service), known);
    return {};
  }
  const Location& where = node == nullptr ? map.where() : node->where();
  std::string name =
      node == nullptr ? tcp[0] : readText(*node, "route.port", problems).value_or(tcp[0]);
  if (std::ranges::count(tcp, name) == 0)
    problems.add(where, fmt::format("route.port: there is no TCP port \"{}\"", printable(name)),
                 spellingHint(name, tcp, known));
  else if (manifest.findPort(name)->local)
    problems.add(where, fmt::format("route: port {} listens only on loopback", name),
                 "remove `local` from that port, or name another");
  return name;
}

HttpRoute withRouteOptions(MapReader& map, HttpRoute route) {
  Problems& problems = map.problems();
  if (const Node* sticky = map.find("sticky"))
    route.sticky = readTruth(*sticky, "route.sticky", problems).value_or(false);
  if (const Node* protocol = map.find("protocol"))
    route.h2c =
        readChoice<bool>(*protocol, "route.protocol", {{"http", false}, {"h2c", true}}, problems)
            .value_or(false);
  if (const Node* timeout = map.find("timeout"))
    route.timeout =
        readDuration(*timeout, "route.timeout", Millis(1'000), kLongestRouteTimeout, problems)
            .value_or(Millis(0));
  if (const Node* users = map.find("basic_auth"))
    route.auth_secret =
        readParsed(*users, "route.basic_auth", parseSecretTag, problems).value_or("");
  if (const Node* page = map.find("unavailable_page"))
    route.page =
        readParsed(*page, "route.unavailable_page", parseFilledText, problems).value_or("");
  return route;
}

void addForEachHost(const Node* hosts, std::string_view what, HttpRoute route,
                    std::vector<HttpRoute>& routes, Problems& problems) {
  if (hosts == nullptr) return;
  for (const Node* item : readOneOrMore(*hosts, what, problems))
    if (const auto host = readParsed(
            *item, what, route.redirect_to.empty() ? parseRouteHost : parseDnsName, problems)) {
      route.host = *host;
      routes.push_back(route);
    }
}

void addRoutes(const Node& node, const Manifest& manifest, std::vector<HttpRoute>& routes,
               Problems& problems) {
  MapReader map(node, "service:route", problems);
  if (!map.ok()) return;
  HttpRoute route{"", "/", manifest.service.str(), readRoutePort(map, manifest)};
  if (const Node* path = map.find("path"))
    route.path = readParsed(*path, "route.path", parseRoutePath, problems).value_or("/");
  if (const Node* tls = map.find("tls")) readRouteTls(*tls, "service:route.tls", route, problems);
  const size_t first = routes.size();
  addForEachHost(map.require("host", "`host: shop.example.com`"), "route.host",
                 withRouteOptions(map, route), routes, problems);
  if (routes.size() > first) route.redirect_to = routes[first].host;
  if (const Node* from = node.find("redirect_from"); from && isWildcardHost(route.redirect_to))
    problems.add(from->where(), "route.redirect_from: it cannot redirect to a wildcard",
                 "put an exact name first in `host`");
  if (const Node* from = node.find("redirect_from"); from && isAddressHost(route.redirect_to))
    problems.add(from->where(), "route.redirect_from: it cannot redirect to an IP address",
                 "put a DNS name first in `host`");
  addForEachHost(map.find("redirect_from"), "route.redirect_from", route, routes, problems);
  map.finish();
}

void checkIngressSecrets(const Inventory& inventory, const Manifest& manifest, Problems& problems) {
  const std::vector<std::string> names = ingressSecretsOf(manifest);
  if (names.empty()) return;
  const SecretSources defined = definedSecrets(inventory, manifest);
  const Node* route = manifest.source.find("route");
  for (const std::string& name : std::set(names.begin(), names.end()))
    if (!defined.contains(name))
      problems.add(route != nullptr ? route->where() : manifest.where,
                   fmt::format("{}: there is no secret \"{}\"",
                               route != nullptr ? "route" : "ingress", name),
                   "add it to `secrets`");
}

void checkRoutePage(const Inventory& inventory, const std::string& name, const Location& where,
                    Problems& problems) {
  const auto found = inventory.templates.find(name);
  if (found == inventory.templates.end())
    return problems.add(
        where, fmt::format("route.unavailable_page: there is no file \"{}\"", printable(name)),
        "add it to templates/ beside cluster.yaml");
  const std::string& text = found->second.text;
  if (text.empty() || text.size() > kLargestUnavailablePage || text.contains('\0'))
    problems.add(where,
                 fmt::format("route.unavailable_page: {} must be text of 1 to {} bytes",
                             printable(name), kLargestUnavailablePage),
                 "load large styles and images from another site");
}

void checkWildcardHasCertificate(const Inventory& inventory, const std::string& host,
                                 const Location& where, Problems& problems) {
  for (const auto& [name, manifest] : inventory.services)
    for (const HttpRoute& route : manifest.routes)
      if (route.host == host && !route.cert_secret.empty()) return;
  problems.add(where, fmt::format("route: no certificate can be ordered for {}", host),
               "supply a wildcard certificate with `tls`");
}

void checkServeRoute(const Inventory& inventory, Problems& problems) {
  const HttpRoute& route = *inventory.serve.route;
  const auto add = [&](const std::string& what, const char* hint) {
    problems.add(inventory.source.find("serve")->find("route")->where(), "serve.route: " + what,
                 hint);
  };
  if (!inventory.ingress) return add("the cluster has no ingress", "add `ingress: {hosts: all}`");
  if (!inventory.ingress->acme && route.cert_secret.empty())
    add("it works only over HTTPS, and has no certificate",
        "add `ingress.acme`, or write {host: NAME, tls: {cert: ..., key: ...}}");
  const std::vector<HostName>& masters = inventory.serve.hosts;
  if (std::ranges::find_first_of(masters, inventory.ingress->hosts) == masters.end())
    add("no host has both a master and the ingress",
        "add one of `ingress.hosts` to `serve.hosts`, or use `serve.tls`");
  // A page of the same origin could read the dashboard's token.
  for (const auto& [name, manifest] : inventory.services)
    if (!inventory.isIngress(name) &&
        std::ranges::count(manifest.routes, route.host, &HttpRoute::host) > 0)
      add(fmt::format("{} also has a route for {}", name, route.host),
          "give the masters a host name of their own");
}

}  // namespace

HttpRoute readServeRoute(const Node& node, const ServeSettings& serve, Problems& problems) {
  HttpRoute route;
  const Node* host = &node;
  if (node.isMap()) {
    MapReader map(node, "cluster:serve.route", problems);
    host = map.require("host", "`host: ops.example.com`");
    if (const Node* tls = map.find("tls"))
      readRouteTls(*tls, "cluster:serve.route.tls", route, problems);
    map.finish();
  }
  if (host != nullptr)
    route.host = readParsed(*host, "serve.route", parseDnsName, problems).value_or("");
  if (serve.tls)
    problems.add(node.where(), "serve.route: it cannot be combined with serve.tls",
                 "remove `serve.tls`, because the ingress provides HTTPS");
  else if (!serve.listen.isLoopback())
    problems.add(node.where(), "serve.route: the masters must listen on loopback",
                 "remove `serve.listen`");
  route.master = serve.listen.text();
  return route;
}

IngressSettings readIngress(const Node& node, const Inventory& inventory, Problems& problems) {
  IngressSettings ingress;
  MapReader map(node, "cluster:ingress", problems);
  if (const Node* hosts = map.require("hosts", "`hosts: all`")) {
    const size_t before = problems.size();
    ingress.hosts = readHostsOrGroups(*hosts, "ingress.hosts", inventory, problems);
    if (ingress.hosts.empty() && problems.size() == before)
      problems.add(hosts->where(), "ingress.hosts: this selects no host", "name a host or a group");
  }
  if (const Node* proxies = map.find("trusted_proxies"))
    for (const Node* item : readOneOrMore(*proxies, "ingress.trusted_proxies", problems))
      if (auto network = readParsed(*item, "ingress.trusted_proxies", parseNetwork, problems))
        ingress.trusted_proxies.push_back(std::move(*network));
  if (const Node* acme = map.find("acme")) ingress.acme = readAcme(*acme, problems);
  if (const Node* path = map.find("health_path"))
    ingress.health_path =
        readParsed(*path, "ingress.health_path", parseHealthPath, problems).value_or("");
  if (const Node* enabled = map.find("http2"))
    ingress.http2 = readTruth(*enabled, "ingress.http2", problems);
  if (const Node* enabled = map.find("proxy_protocol")) {
    ingress.proxy_protocol =
        readTruth(*enabled, "ingress.proxy_protocol", problems).value_or(false);
    if (ingress.proxy_protocol && ingress.trusted_proxies.empty())
      problems.add(enabled->where(),
                   "ingress.proxy_protocol: any client could choose its own address",
                   "list the balancers in `trusted_proxies`");
  }
  map.finish();
  return ingress;
}

std::vector<HttpRoute> readRoutes(const Node& node, const Manifest& manifest, Problems& problems) {
  std::vector<HttpRoute> routes;
  if (!node.isSequence()) addRoutes(node, manifest, routes, problems);
  for (const Node& item : node.items()) addRoutes(item, manifest, routes, problems);
  return routes;
}

void checkRoutes(const Inventory& inventory, Problems& problems, Problems& warnings) {
  std::map<std::string, const HttpRoute*> by_address, with_certificate;
  if (inventory.serve.route) checkServeRoute(inventory, problems);
  for (const auto& [name, manifest] : inventory.services) {
    checkIngressSecrets(inventory, manifest, problems);
    if (manifest.routes.empty() || manifest.source.find("route") == nullptr) continue;
    const Location& where = manifest.source.find("route")->where();
    // Only a warning, because environments share their manifests.
    if (!inventory.ingress)
      warnings.add(where, "route: it has no effect, because the cluster has no ingress",
                   "add `ingress: {hosts: all}` to cluster.yaml");
    std::set<std::string> pages{""};
    for (const HttpRoute& route : manifest.routes) {
      if (pages.insert(route.page).second) checkRoutePage(inventory, route.page, where, problems);
      const HttpRoute* owner = by_address.emplace(route.address(), &route).first->second;
      if (owner != &route)
        problems.add(
            where,
            fmt::format("route: {} is already a route of {}", route.address(), owner->service),
            "change the host or the path of one");
      if (isWildcardHost(route.host))
        checkWildcardHasCertificate(inventory, route.host, where, problems);
      if (route.cert_secret.empty()) continue;
      if (isAddressHost(route.host))
        problems.add(where,
                     fmt::format("route.tls: the IP address {} serves only plain HTTP", route.host),
                     "give it a route of its own, without `tls`");
      const HttpRoute* first = with_certificate.emplace(route.host, &route).first->second;
      if (first->service != route.service || first->cert_secret != route.cert_secret)
        problems.add(where,
                     fmt::format("route.tls: {} already has a certificate from {}", route.host,
                                 first->service),
                     "keep `tls` on one route; it applies to all paths of the host name");
    }
    if (by_address.size() > kMostRoutes)
      return problems.add(where, fmt::format("route: the cluster has more than {}", kMostRoutes),
                          "use your own proxy with `views`");
  }
}

}  // namespace cctl
