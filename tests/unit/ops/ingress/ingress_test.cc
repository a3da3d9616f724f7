// When certificates are ordered, what is reported, and how the ACME client treats an authority.
#include <doctest/doctest.h>

#include <deque>
#include <nlohmann/json.hpp>

#include "ops/acme/acme_client.h"
#include "ops/acme/keys.h"
#include "ops/ingress/ingress_checks.h"
#include "ops/ingress/ingress_report.h"
#include "ops/ingress/ingress_rules.h"
#include "ops/ingress/ingress_table.h"
#include "unit/ops/memory_registers.h"

namespace cctl::ops::ingress_test {
namespace {

using namespace std::chrono_literals;

WallTime day(int number) { return WallTime(std::chrono::days(20'000 + number)); }
const HttpRoute kShop{"shop.test", "/", "web", "http"};

IngressRecord withCertificate() {
  IngressRecord record;
  record.specs[kIngressService] = "1";
  record.directory = "https://ca.test";
  record.routes = {kShop};
  record.issued["shop.test"] = {{"issued", day(0), day(120)}, record.directory};
  return record;
}

TEST_CASE("ingress: a certificate is due with a third of its life left, and late with a quarter") {
  const IngressRecord record = withCertificate();
  CHECK(dueCertificates(record, day(80) - 1s).empty());
  CHECK(dueCertificates(record, day(80)).size() == 1);
  CHECK(reportIngress(record, true, day(90) - 1s).problems.empty());
  CHECK_FALSE(reportIngress(record, true, day(90)).problems.at(0).critical);
  CHECK(reportIngress(record, true, day(120)).problems.at(0).critical);
}

TEST_CASE("ingress: a route that returns gets its certificate back") {
  IngressRecord record = withCertificate();
  replaceRoutes(record, "web", {});
  trackCertificates(record, day(1));
  CHECK(dueCertificates(record, day(100)).empty());
  IngressRecord expired = record;
  trackCertificates(expired, day(120));
  CHECK(ingressTableOf(expired).secrets.empty());
  replaceRoutes(record, "web", {kShop});
  CHECK(dueCertificates(record, day(2)).empty());
  CHECK(ingressTableOf(record).certificates.at("shop.test") == "issued");
}

TEST_CASE("ingress: a redirect waits for the certificate of its target") {
  IngressRecord record = withCertificate();
  record.routes = {
      kShop, {"new.test", "/", "web", "http"}, {"new.test", "/admin", "admin", "http"}};
  record.routes[0].redirect_to = "new.test";
  record.routes[2].auth_secret = "users";
  const auto routes = ingressTableOf(record).routes;
  CHECK(routes.at(0).options.redirect_to.empty());
  CHECK(routes.at(1).host + routes.at(1).path == "shop.test/admin");
  CHECK(routes.at(1).options.basic_auth);
  record.issued["new.test"] = record.issued["shop.test"];
  CHECK(ingressTableOf(record).routes.at(0).options.redirect_to == "new.test");
}

TEST_CASE("ingress: failures back off, obey Retry-After, and keep the certificate") {
  IngressRecord record = withCertificate();
  CertificateOrder& order = record.issued["shop.test"].order;
  order.url = "https://ca.test/order";
  for (const auto pause : {2min, 4min, 8min, 16min, 32min, 60min, 60min}) {
    noteOrderFailure(record, "shop.test", {Code::kUnreachable, "down"}, day(80), day(80) + 1s);
    CHECK(dueCertificates(record, day(80) + pause - 1s).empty());
    CHECK(dueCertificates(record, day(80) + pause).size() == 1);
  }
  CHECK_FALSE(order.url.empty());
  noteOrderFailure(record, "shop.test", {Code::kFailed, "caa:\nforbidden"}, day(80), day(83));
  CHECK(order.url.empty());
  CHECK(dueCertificates(record, day(82)).empty());
  CHECK(reportIngress(record, true, day(81)).problems.at(0).text.ends_with("caa: forbidden"));
  setAuthority(record, "https://other.test");
  CHECK(dueCertificates(record, day(1)).size() == 1);
  CHECK(ingressTableOf(record).certificates.at("shop.test") == "issued");
  setAuthority(record, "");
  CHECK(dueCertificates(record, day(100)).empty());
}

TEST_CASE(
    "ingress: refused orders slow down to one a day, and only Retry-After binds an operator") {
  IngressRecord record = withCertificate();
  const Error refusal{Code::kFailed, std::string(2'000, 'x') + "ü"};
  for (int i = 0; i < 11; ++i)
    noteOrderFailure(record, "shop.test", refusal, day(80), day(80) + 1h);
  CHECK(dueCertificates(record, day(81) - 1s).empty());
  CHECK(reportIngress(record, true, day(80)).problems.at(0).text.ends_with(refusal.message));
  endBackoff(record);
  CHECK(dueCertificates(record, day(80) + 1h - 1s).empty());
  CHECK(dueCertificates(record, day(80) + 1h).size() == 1);
}

TEST_CASE("ingress: a certificate outside its dates replaces only another such") {
  const IngressRecord record = withCertificate();
  const StoredCertificate expired{"", day(0), day(1)}, early{"", day(3), day(300)};
  CHECK_FALSE(checkReplacement(record, "shop.test", expired, day(2)));
  CHECK_FALSE(checkReplacement(record, "shop.test", early, day(2)));
  CHECK(checkReplacement(record, "shop.test", early, day(3)));
  CHECK(checkReplacement(record, "shop.test", expired, day(121)));
}

TEST_CASE("ingress: only a site that served HTTP keeps doing so until its certificate") {
  IngressRecord before;
  before.routes = {kShop};
  IngressRecord record = before;
  setAuthority(record, "https://ca.test");
  record.routes.push_back({"new.test"});
  trackPlainHosts(before, record);
  trackPlainHosts(IngressRecord(record), record);
  CHECK_FALSE(ingressTableOf(record).routes[0].https);
  CHECK(ingressTableOf(record).routes[1].https);
  record.issued = withCertificate().issued;
  CHECK(ingressTableOf(record).routes[0].https);
}

TEST_CASE("ingress: wildcards and the masters' route never use HTTP") {
  for (const HttpRoute& route :
       {HttpRoute{"*.shop.test"}, HttpRoute{.host = "ops.test", .master = "127.0.0.1:8470"}}) {
    test::MemoryRegisters registers;
    REQUIRE(editIngressRecord(registers, [&](IngressRecord& stored) {
      stored.routes = {kShop, route};
      stored.plain = {route.host};
      return Result<void>();
    }));
    const protocol::IngressTable table = ingressTableOf(readIngressRecord(registers).value());
    CHECK(table.routes.at(1).https);
  }
}

TEST_CASE("ingress: an IP address gets no certificate and no redirect") {
  for (const char* host : {"192.0.2.7", "[2001:db8::7]"}) {
    test::MemoryRegisters registers;
    const WallTime now{std::chrono::hours(1)};
    const IngressRecord record = editIngressRecord(registers, [&](IngressRecord& stored) {
                                   stored.routes = {HttpRoute{"*.shop.test"}, HttpRoute{host}};
                                   stored.directory = "https://ca.test/";
                                   trackCertificates(stored, now);
                                   return Result<void>();
                                 }).value();
    CHECK(Json::parse(registers.read("ingress")->value.text)["format"] == 4);
    CHECK(dueCertificates(record, now).empty());
    CHECK(urlOf(record, record.routes.at(1)) == fmt::format("http://{}/", host));
    const protocol::IngressTable table = ingressTableOf(record);
    CHECK_FALSE(table.routes.at(1).https);
  }
}

TEST_CASE("ingress: a new password guards a name that a wildcard serves during the rollout") {
  IngressRecord record;
  record.routes = {{.host = "*.shop.test"}};
  record.guards = {{.host = "admin.shop.test", .auth_secret = "staff"}};
  const auto routes = ingressTableOf(record).routes;
  CHECK_FALSE(routes.at(0).options.basic_auth);
  CHECK(routes.at(1).host == "admin.shop.test");
  CHECK(routes.at(1).options.basic_auth);
}

TEST_CASE("ingress: HAProxy before 2.6 is too old") {
  CHECK(outdatedProxyVersion("HAProxy version 2.4.24-0ubuntu0.22.04.1 2023/10/31") == "2.4.24");
  CHECK(outdatedProxyVersion("HA-Proxy version 1.8.27 2020/11/06") == "1.8.27");
  for (const char* output : {"HAProxy version 2.6.0", "HAProxy version 3.0-dev1", ""})
    CHECK(outdatedProxyVersion(output).empty());
}

TEST_CASE("ingress: a certificate from secrets serves until an issued one replaces it") {
  IngressRecord record = withCertificate();
  const auto issued = std::exchange(record.issued, {});
  record.provided["shop.test"] = {"own", day(0), day(300)};
  trackCertificates(record, day(1));
  CHECK(servedCertificate(record, "shop.test").secret == "own");
  CHECK(dueCertificates(record, day(1)).size() == 1);
  record.issued = issued;
  trackCertificates(record, day(1));
  CHECK(servedCertificate(record, "shop.test").secret == "issued");
}

TEST_CASE("ingress: a second claim waits until the owner gives the route up") {
  IngressRecord record = withCertificate();
  replaceRoutes(record, "api", {{"shop.test", "/", "api", "http"}});
  replaceRoutes(record, "web", {kShop});
  REQUIRE(ingressTableOf(record).routes.size() == 1);
  CHECK(ingressTableOf(record).routes[0].service == "web");
  CHECK(reportIngress(record, true, day(1)).problems.at(0).service == "api");
  replaceRoutes(record, "web", {});
  CHECK(ingressTableOf(record).routes.at(0).service == "api");
}

TEST_CASE("ingress: an unchanged record is not written, and a newer format is refused") {
  test::MemoryRegisters registers;
  const auto write = [&](const std::string& thumbprint) {
    return editIngressRecord(registers, [&](IngressRecord& record) {
      record = withCertificate();
      record.thumbprint = thumbprint;
      return Result<void>();
    });
  };
  REQUIRE(write(""));
  REQUIRE(write(""));
  CHECK(readIngressRecord(registers).value() == withCertificate());
  REQUIRE(registers.write("ingress", 1, {R"({"format":5})"})->swapped);
  CHECK(write("y").error().code == Code::kRefused);
}

// Answers from a script, on a clock that only sleeping moves.
struct ScriptedAuthority : Runtime {
  ScriptedAuthority() {
    reply(200, R"({"newAccount":"https://ca.test/a","newOrder":"https://ca.test/o"})");
    reply(201, "{}", {{"location", "https://ca.test/a/1"}});
    REQUIRE(client.logIn("https://ca.test", newPrivateKey().value(), ""));
  }
  void reply(int status, const char* body, http::Headers headers = {}) {
    headers.emplace_back("replay-nonce", "nonce");
    script.push_back({status, headers, body});
  }
  SteadyTime steady() const override { return SteadyTime(slept); }
  WallTime wall() const override { return day(0) + slept; }
  Millis sinceBoot() const override { return slept; }
  Result<void> sleep(Millis duration, const CancelToken*) override {
    slept += duration;
    return {};
  }
  void forEach(size_t, size_t, const std::function<void(size_t)>&) override {}
  std::unique_ptr<Ticker> every(Millis, std::function<bool()>) override { return nullptr; }

  Millis slept{0};
  std::deque<http::Response> script;
  AcmeClient client{[this](const http::ClientRequest&) {
                      http::Response response = script.at(0);
                      script.pop_front();
                      return response;
                    },
                    *this, nullptr};
};

TEST_CASE_FIXTURE(ScriptedAuthority, "acme: a bad nonce is retried, but a rate limit is not") {
  reply(400, R"({"type":"urn:ietf:params:acme:error:badNonce"})");
  reply(429, R"({"type":"urn:ietf:params:acme:error:rateLimited","detail":"too many"})",
        {{"retry-after", "Sat, 05 Oct 2024 00:00:00 GMT"}});
  CHECK(client.placeOrder("shop.test").error().message == "rateLimited: too many");
  CHECK((client.retryAfter() == day(1)));
}

TEST_CASE_FIXTURE(ScriptedAuthority, "acme: polling obeys Retry-After, or leaves the order open") {
  reply(200, R"({"status":"processing"})", {{"retry-after", "30"}});
  reply(200, R"({"status":"processing"})", {{"retry-after", "3600"}});
  CHECK(client.completeOrder("https://ca.test/o/1", "").error().code == Code::kTimeout);
  CHECK((client.retryAfter() == day(0) + 30s + 1h));
  reply(200, R"({"status":"valid","certificate":"https://ca.test/c"})");
  reply(200, "chain");
  CHECK(client.completeOrder("https://ca.test/o/1", "").value() == "chain");
}

TEST_CASE_FIXTURE(ScriptedAuthority, "acme: a lagging replica or a lost answer ends no order") {
  const char* valid = R"({"status":"valid","certificate":"https://ca.test/c"})";
  reply(404, "");
  reply(200, R"({"status":"ready","finalize":"https://ca.test/f"})");
  reply(502, "");
  reply(403, R"({"type":"urn:ietf:params:acme:error:orderNotReady"})");
  reply(200, valid);
  reply(404, "");
  reply(200, "chain");
  CHECK(client.completeOrder("https://ca.test/o/1", "").value() == "chain");
  reply(200, valid);
  for (int i = 0; i < 10; ++i)
    reply(404, R"({"type":"a","detail":"b","subproblems":[{"detail":"c"}]})");
  const Error error = client.completeOrder("https://ca.test/o/1", "").error();
  CHECK(error.code == Code::kUnreachable);
  CHECK(error.message == "a: b; c");
}

TEST_CASE_FIXTURE(ScriptedAuthority, "acme: a malformed response ends the order") {
  for (const char* body :
       {"<html>", "[1]", R"({"status":7})", R"({"status":"pending","authorizations":3})",
        R"({"status":"valid","certificate":"http://ca.test/c"})"}) {
    reply(200, body);
    CHECK(client.completeOrder("https://ca.test/o/1", "").error().code == Code::kFailed);
  }
}

}  // namespace
}  // namespace cctl::ops::ingress_test
