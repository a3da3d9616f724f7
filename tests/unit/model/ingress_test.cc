// The keys `ingress` and `route`.
#include "marked_problem.h"
#include "model/config/rollback_spec.h"
#include "model/config/spec.h"
#include "model/core/route_users.h"
#include "model/parse/flatten.h"
#include "model/render/secret_uses.h"

namespace cctl::ingress_test {
namespace {

const std::string kWithIngress = std::string(fixture::kCluster) + "ingress: {hosts: solvers}\n";
const std::string kKeys = "place: {group: spare}\nrun: [/bin/x]\nports: {http: auto}\n";
const std::string kWeb = "service: web\n" + kKeys;

TEST_CASE("ingress: routes are canonical, and make the proxies views of their service") {
  const Inventory inventory = fixture::mustLoad(
      kWithIngress, kWeb + "route: [{host: [A.test, b.test]}, {host: a.test, path: /v1/}]");
  const ServiceName web("web"), ingress(kIngressService);
  CHECK(inventory.services.at(web).routes ==
        std::vector<HttpRoute>{{"a.test", "/", "web", "http"},
                               {"b.test", "/", "web", "http"},
                               {"a.test", "/v1", "web", "http"}});
  CHECK(inventory.hostsWithViews(&web).size() == 3);
  CHECK(inventory.hostsWithViews(&ingress).empty());
}

TEST_CASE("ingress: its settings survive in its spec and in a master's bundle") {
  const Inventory inventory =
      fixture::mustLoad(std::string(fixture::kCluster) +
                        "ingress: {hosts: spare, trusted_proxies: ['fd00::/8'],\n"
                        "  acme: {accept_terms: true, directory: 'https://ca.test/d'}}");
  const auto spec_of = [](const Inventory& one) {
    return canonicalSpec(one, one.services.at(ServiceName(kIngressService)),
                         Version(kSystemVersion));
  };
  const Manifest deployed = parseSpec(spec_of(inventory)).value().manifest;
  CHECK(trustedProxiesOf(deployed) == std::vector<std::string>{"fd00::/8"});
  CHECK(acmeDirectoryOf(deployed) == "https://ca.test/d");
  std::map<std::string, std::string> files;
  for (const auto& [path, text] : flattenInventory(inventory)) files["inv/" + path] = text;
  CHECK(spec_of(fixture::mustLoad(MemoryFiles(files))) == spec_of(inventory));
}

std::string refusalOf(const std::string& cluster, const std::string& manifest) {
  const auto loaded = loadInventoryOrError(
      MemoryFiles({{"inv/cluster.yaml", cluster}, {"inv/services/web.yaml", manifest}}), "inv");
  return loaded ? "" : loaded.error().message;
}

TEST_CASE("ingress: serve.route and wildcards are refused where they would be unsafe") {
  const std::string acme = "ingress: {hosts: all, acme: {accept_terms: true}}\n";
  const std::vector<std::array<std::string, 3>> cases{
      {"serve: {route: o.test}", "", "has no ingress"},
      {"ingress: {hosts: all}\nserve: {route: o.test}", "", "only over HTTPS"},
      {acme + "serve: {route: o.test, tls: {cert: a, key: b}}", "", "serve.tls"},
      {acme + "serve: {route: o.test, listen: '0.0.0.0:1'}", "", "loopback"},
      {acme + "serve: {route: '*.o.test'}", "", "not a DNS name"},
      {acme + "serve: {route: o.test}", "route: {host: o.test, path: /a}", "of their own"},
      {"ingress: {hosts: host2}\nserve: {route: o.test, hosts: host1}", "", "no host has both"},
      {acme, "route: {host: '*.a.test'}", "wildcard certificate"},
      {acme, "route: {host: '*.a.test', redirect_from: a.test}", "redirect to a wildcard"},
      {acme, "route: {host: a.test, redirect_from: '*.a.test'}", "not a DNS name"},
      {acme, "route: {host: 192.0.2.7, redirect_from: a.test}", "redirect to an IP address"},
      {acme,
       "secrets: {c: {env: C}}\n"
       "route: {host: 192.0.2.7, tls: {cert: '{{secret.c}}', key: '{{secret.c}}'}}",
       "only plain HTTP"},
      {acme + "serve: {route: 192.0.2.7}", "", "not a DNS name"},
      {acme, "domain: a.test", "`route: {host:"}};
  for (const auto& one : cases) {
    const std::string refusal = refusalOf(std::string(fixture::kCluster) + one[0], kWeb + one[1]);
    CHECK_MESSAGE(refusal.contains(one[2]), refusal);
  }
}

TEST_CASE("ingress: a wildcard needs new masters, but `build` does not") {
  const ServiceName web("web");
  const Inventory wild = fixture::mustLoad(
      kWithIngress,
      kWeb +
          "secrets: {c: {env: C}}\n"
          "route: {host: '*.A.test', tls: {cert: '{{secret.c}}', key: '{{secret.c}}'}}");
  CHECK(routeServing(wild.services.at(web).routes, "b.a.test", "/") != nullptr);
  CHECK(routeServing(wild.services.at(web).routes, "c.b.a.test", "/") == nullptr);
  for (const std::string& manifest : {kWeb, kWeb + "processes: {one: {}}\n"})
    CHECK(flattenInventory(fixture::mustLoad(kWithIngress, manifest + "build: {run: make}")) ==
          flattenInventory(fixture::mustLoad(kWithIngress, manifest)));
}

TEST_CASE("ingress: an IP address is a host in the form of a browser, and needs new masters") {
  CHECK(parseRouteHost("192.0.2.7").value() == "192.0.2.7");
  CHECK(parseRouteHost("192.0.2.7.a.test").value() == "192.0.2.7.a.test");
  for (const char* host : {"2001:DB8:0::07", "[2001:db8::7]"})
    CHECK(parseRouteHost(host).value() == "[2001:db8::7]");
  for (const char* host :
       {"192.0.2", "192.0.2.256", "192.0.2.07", "192.0.2.7:80", "192.0.2.0/24", "[192.0.2.7]",
        "[::1]:80", "[", "[]", "fe80::1%eth0", "0.0.0.0", "::", "::ffff:192.0.2.7", "*.0.2.7"})
    CHECK_FALSE(parseRouteHost(host));
  const Inventory inventory = fixture::mustLoad(kWithIngress, kWeb + "route: {host: 192.0.2.7}");
  CHECK(inventory.services.at(ServiceName("web")).routes.at(0).host == "192.0.2.7");
}

TEST_CASE("ingress: names, paths and networks cannot leave their place in a config") {
  for (const char* host : {"", "a b", "a\nb", "*", "*.test", "a.*.test", "*a.b.test", "*.*.a.test",
                           "*.a b.test", "a.test:80", "-i", "a..b", "a#"})
    CHECK_FALSE(parseRouteHost(host));
  for (const char* path :
       {"", "api", "//", "/a b", "/a\n", "/a/../b", "/$A", "/%[src]", "/a}", "/'"})
    CHECK_FALSE(parseRoutePath(path));
  for (const char* network :
       {"", "a.test", "10.0.0.0/33", "10.0.0.0/", "::/129", "::/1/1", "::1 x"})
    CHECK_FALSE(parseNetwork(network));
}

TEST_CASE("ingress: mistakes are reported at their place") {
  const auto cluster = [](const std::string& keys, const char* expected) {
    fixture::checkMarkedProblem(fixture::kCluster + ("ingress: " + keys), "", expected);
  };
  cluster("{hosts: ^front}", "no host or group");
  cluster("{hosts: all, acme: ^{email: a@b.test}}", "accept_terms");
  cluster("{hosts: all, acme: {accept_terms: ^false}}", "no certificate can be ordered");
  cluster("{hosts: all, acme: {accept_terms: true, directory: ^'http://ca.test'}}", "https://");
  const auto route = [](const std::string& keys, const char* expected) {
    fixture::checkMarkedProblem(kWithIngress, kWeb + "route: " + keys, expected);
  };
  cluster("{hosts: all, proxy_protocol: ^true}", "its own address");
  cluster("{hosts: all, http2: ^sometimes}", "ingress.http2");
  cluster("{hosts: all, health_path: ^/}", "home page");
  route("{host: a.test, basic_auth: ^'a:b'}", "expected one secret");
  route("^{host: a.test, basic_auth: '{{secret.c}}'}", "no secret \"c\"");
  route("^{host: a.test, unavailable_page: x.html}", "no file");
  route("^{host: a.test, redirect_from: a.test}", "already a route");
  route("{host: a.test, port: ^admin}", "no TCP port");
  route("{host: a.test, tls: {cert: '{{secret.c}}', key: ^key.pem}}", "expected one secret");
  route("^{host: a.test, tls: {cert: '{{secret.c}}', key: '{{secret.c}}'}}", "no secret \"c\"");
  fixture::checkMarkedProblem(
      kWithIngress, fixture::kManifest + std::string("route: ^{host: a.test}"), "several ports");
}

TEST_CASE("ingress: users need cheap, salted hashes, and an error quotes none") {
  const std::string tail(53, 'x'), hash = "$2y$05$" + tail;
  CHECK(
      parseRouteUsers(fmt::format("\xEF\xBB\xBF# staff\r\na:{0} \r\n\r\nb@c:{0}", hash)).value() ==
      RouteUsers{{"a", hash}, {"b@c", hash}});
  for (const std::string& text : std::vector<std::string>{
           "", "a:xxx", "a:$apr1$xxxxxxxx$xxx", "a:$2y$14$" + tail, "a b:" + hash,
           fmt::format("a:{}'", hash), fmt::format("a:{0}\na:{0}", hash)}) {
    const auto users = parseRouteUsers(text);
    REQUIRE_FALSE(users);
    CHECK(!users.error().message.contains("xxx"));
  }
}

TEST_CASE("ingress: two services cannot claim one route") {
  const MemoryFiles files(
      {{"inv/cluster.yaml", kWithIngress},
       {"inv/services/a.yaml", "service: api\n" + kKeys + "route: {host: A.test}"},
       {"inv/services/w.yaml", kWeb + "route: {host: a.test, path: /}"}});
  CHECK(fixture::textOf(loadInventory(files, "inv").problems)
            .contains("a.test/ is already a route of api"));
}

TEST_CASE("ingress: a route's certificate may come from a collection of secrets") {
  const Inventory inventory = fixture::mustLoad(
      kWithIngress + "secrets_from: {file: .env}",
      kWeb + "route: {host: a.test, tls: {cert: '{{secret.C}}', key: '{{secret.K}}'}}");
  CHECK(neededSecrets(inventory, inventory.services.at(ServiceName("web"))).size() == 2);
}

}  // namespace
}  // namespace cctl::ingress_test
