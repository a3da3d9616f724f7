#include "serve/core/expiries.h"

#include <doctest/doctest.h>

#include "base/file.h"
#include "base/temp_dir.h"
#include "ops/acme/keys.h"
#include "ops/core/certificate_dates.h"

namespace cctl::serve {
namespace {

TEST_CASE("an expiry is a warning from its notice on, and critical once it has passed") {
  const std::vector<Expiry> expiries = {{"key", "a key", WallTime(Millis(1'000)), Millis(100)}};
  CHECK(expiryProblems(expiries, WallTime(Millis(899))).empty());
  CHECK_FALSE(expiryProblems(expiries, WallTime(Millis(900))).at(0).critical);
  CHECK(expiryProblems(expiries, WallTime(Millis(1'000))).at(0).critical);
}

TEST_CASE("expiries: etcd's client certificate counts while the registry is in etcd") {
  const TempDir dir = TempDir::create("expiries").value();
  const std::string pem = ops::newSelfSignedCertificate("client").value();
  Inventory inventory;
  inventory.etcd.emplace().cert_file = dir.path() + "/client.pem";
  REQUIRE(replaceFile(inventory.etcd->cert_file, pem));
  CHECK(readExpiries(inventory).empty());
  inventory.registry_engine = RegistryEngine::kEtcd;
  const WallTime end = ops::validityOfCertificate(pem).value().not_after;
  CHECK(expiryProblems(readExpiries(inventory), end - std::chrono::days(31)).empty());
  const ClusterProblems due = expiryProblems(readExpiries(inventory), end - std::chrono::days(29));
  REQUIRE(due.size() == 1);
  CHECK(due[0].id() == "expiry///registry.tls");
  CHECK(due[0].next.at(0).command == "clusterctl sync");
}

TEST_CASE("expiries: signers count from the day on which too few are left") {
  const TempDir dir = TempDir::create("expiries").value();
  Inventory inventory;
  SignOff& rule = inventory.sign_off;
  rule = {.required = true, .allowed_signers = dir.path() + "/signers", .by = {}};
  const auto end_with = [&](const std::vector<std::string>& lines) {
    std::string text;
    for (const std::string& line : lines)
      text += line +
              " ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIC+ELr8gRRpKaQPJpcOEj2na0djwBCWMrQ17bMm2SWZ0\n";
    REQUIRE(replaceFile(rule.allowed_signers, text));
    const std::vector<Expiry> found = readExpiries(inventory);
    return found.empty() ? "never" : formatTime(found.at(0).at).substr(0, 4);
  };
  const std::string ann = R"(ann@qa valid-before="20300601Z")";
  CHECK(end_with({ann}) == "2030");
  CHECK(end_with({ann, R"(ann@qa valid-before="20320601Z")"}) == "2032");
  CHECK(end_with({ann, "bob@dev"}) == "never");
  rule.by = {"*@qa"};
  CHECK(end_with({ann, "bob@dev"}) == "2030");
  rule.count = 2;
  CHECK(end_with({ann, "eve@qa"}) == "2030");
  CHECK(end_with({ann, R"(*@qa cert-authority,valid-before="20310601Z")"}) == "2031");
  rule.required = false;
  CHECK(end_with({ann, "eve@qa"}) == "never");
}

}  // namespace
}  // namespace cctl::serve
