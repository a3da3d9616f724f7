#include <doctest/doctest.h>

#include "base/file.h"
#include "base/temp_dir.h"
#include "model/parse/load.h"
#include "ops/masters/authorized_keys.h"
#include "ops/masters/master_release.h"
#include "unit/ops/memory_registers.h"

using namespace cctl;
using namespace cctl::ops;

TEST_CASE("masters: only this cluster's lines of authorized_keys change") {
  const MasterKeys one{{HostName("a"), "ssh-ed25519 AAAA"}};
  const MasterKeys two{{HostName("b"), "ssh-ed25519 BBBB"}};
  const std::string old_line = authorizedLines("demo", "/opt/x", one).front() + "\n";
  const std::string other = authorizedLines("demo2", "/opt/y", one).front() + "\n";
  const std::string own = "ssh-rsa CCCC clusterctl-master:demo:a\r\n\n# caf\xe9";
  const std::vector<std::string> lines = authorizedLines("demo", "/opt/x", two);

  CHECK(withAuthorizedLines(old_line + other + own, "demo", lines) ==
        other + own + "\n" + lines.front() + "\n");
  CHECK(withAuthorizedLines(old_line + other + own, "demo", {}) == other + own);
  CHECK(withAuthorizedLines(lines.front() + "\n" + own, "demo", lines) ==
        lines.front() + "\n" + own);
  CHECK(withAuthorizedLines("", "demo", lines) == lines.front() + "\n");
}

TEST_CASE("masters: an ECDSA key stays where builds before 0.10.0 ignore it") {
  const MasterKeys first{{HostName("a"), "ssh-ed25519 AAAA"}};
  const MasterKeys second{{HostName("a"), "ecdsa-sha2-nistp256 BBBB"}};
  const std::vector<std::string> lines = authorizedLines("demo", "/opt/x", first, second);
  CHECK(lines.at(1).ends_with(" BBBB clusterctl-master:demo:a ecdsa"));
  CHECK(withAuthorizedLines(withAuthorizedLines("", "demo", lines), "demo", {}).empty());
  CHECK_FALSE(isMasterKey(second.begin()->second));
}

TEST_CASE("masters: a root cannot end the forced command") {
  CHECK(authorizedLines("demo", "/h/a\" b", {{HostName("a"), "ssh-ed25519 AAAA"}}).front() ==
        R"(restrict,command="echo clusterctl-relay; exec '/h/a\" b/shim/bin/clusterctl-shim' )"
        R"(relay '/h/a\" b/run/control.sock'" ssh-ed25519 AAAA clusterctl-master:demo:a)");
  CHECK_FALSE(isMasterKey("ssh-ed25519 AAAA\nssh-rsa BBBB"));
}

TEST_CASE("masters: a bundle replaces the operator's files and SSH settings") {
  const TempDir directory = TempDir::create("bundle").value();
  const std::string pem = directory.path() + "/master.pem";
  const MemoryFiles files(
      {{"here/cluster.yaml",
        fmt::format("cluster: demo\nssh: {{user: alice, proxy_jump: bastion}}\n"
                    "hosts: {{a: {{address: alias}}, b: {{address: 10.0.0.2}}}}\n"
                    "serve: {{tls: {{cert: {0}, key: {0}}}}}\n",
                    pem)},
       {"here/services/web.yaml", "service: web\nplace: {hosts: [a]}\nrun: [bin/web]\n"}});
  const Inventory inventory = loadInventoryOrError(files, "here").value();
  const MasterRoutes routes{
      {HostName("a"), {"bob", "10.0.0.1", 2222, "ssh-ed25519 AAAA", "10.1.0.1", "x"}}};
  CHECK(makeBundle(inventory, routes).error().code == Code::kBadInput);
  REQUIRE(replaceFile(pem, "certificate"));
  Bundle bundle = makeBundle(inventory, routes).value();
  CHECK(routesOf(bundle).value() == routes);

  const Inventory unpacked = unpackBundle(bundle, directory.path() + "/there", "/key").value();
  const Host& host = unpacked.hosts.at(HostName("a"));
  CHECK(host.address == "10.0.0.1");
  CHECK(host.publishedAddress() == "10.1.0.1");
  CHECK(host.ssh.user == "bob");
  CHECK_FALSE(host.ssh.proxy_jump);
  CHECK(readFile(*host.ssh.known_hosts).value() == "[10.0.0.1]:2222 ssh-ed25519 AAAA\n");
  CHECK(unpacked.serve.tls->cert == directory.path() + "/there/tls-cert");
  CHECK(readFile(unpacked.serve.tls->cert).value() == "certificate");
  const ServiceName web("web");
  CHECK(specDigest(unpacked, unpacked.services.at(web), Version("1")) ==
        specDigest(inventory, inventory.services.at(web), Version("1")));

  const Bundle without_routes = makeBundle(inventory, {}).value();
  CHECK(unpackBundle(without_routes, directory.path() + "/there", "/key").error().code ==
        Code::kRefused);
  CHECK(readFile(*host.ssh.known_hosts).value() == "[10.0.0.1]:2222 ssh-ed25519 AAAA\n");

  bundle["format"] = "2";
  CHECK(routesOf(bundle).error().code == Code::kRefused);
}

TEST_CASE("masters: a late push does not undo an uninstall") {
  test::MemoryRegisters registers;
  const MasterRecord record{{{HostName("a"), "ssh-ed25519 AAAA"}}, "one"};
  REQUIRE(replaceMasterRecord(registers, {}, record));
  CHECK(readMasterRecord(registers).value() == record);
  REQUIRE(replaceMasterRecord(registers, record, {}));
  CHECK(replaceMasterRecord(registers, record, {record.keys, "two"}).error().code ==
        Code::kConflict);
  CHECK(readMasterRecord(registers).value().keys.empty());
}

TEST_CASE("masters: a new certificate changes the spec") {
  ServeSettings settings;
  settings.listen = {"::", 443};
  settings.tls = ServeTls{"cert", "key"};
  const auto digest = [&](const std::string& certificate) {
    return specDigest(
        masterSpec(settings, {HostName("a")}, Version("1"), true, certificate).value());
  };
  CHECK(digest("one") == digest("one"));
  CHECK(digest("one") != digest("two"));
}
