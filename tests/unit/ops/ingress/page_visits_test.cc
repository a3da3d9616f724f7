#include <doctest/doctest.h>

#include "ops/ingress/page_report.h"
#include "protocol/traffic.h"
#include "sim/ops/scenarios.h"

namespace cctl::opsim {
namespace {

TEST_CASE("pages: only an answer that visitors cannot use is a warning") {
  const auto warns = [](protocol::PageAnswer answer, bool is_stopped = false) {
    return ops::reportOfPage({.service = "web",
                              .url = "http://a.test/",
                              .answer = std::move(answer),
                              .is_stopped = is_stopped})
               .kind == ops::OpEventKind::kWarning;
  };
  for (const int status : {200, 302, 401, 404}) CHECK_FALSE(warns({.status = status}));
  for (const int status : {0, 500, 503}) CHECK(warns({.status = status}));
  CHECK_FALSE(warns({.status = 503}, /*is_stopped=*/true));
  CHECK(ops::reportOfPage({.service = "web", .url = "https://a.test/", .answer = {.status = 400}})
            .text.ends_with("ALLOWED_HOSTS"));
  CHECK(warns({.status = 301, .location = "https://a.test/"}));
  CHECK_FALSE(warns({.status = 302, .location = "https://login.test/"}));
}

TEST_CASE("pages: a deploy asks the first proxy that works, and succeeds whatever the answer") {
  World world(3, "ingress: {hosts: all}\n");
  for (auto& [name, host] : world.hosts) {
    host.answerWith<protocol::TrafficRequest>(
        [](auto&, const auto&) { return Result<protocol::TrafficReply>(); });
  }
  world.host(2).answerWith<protocol::VisitRequest>(
      [](auto&, const auto&) -> Result<protocol::VisitReply> {
        return fail(Code::kFailed, "the proxy does not run");
      });
  std::vector<std::string> asked;
  world.host(3).answerWith<protocol::VisitRequest>(
      [&](auto&, const auto& request) -> Result<protocol::VisitReply> {
        asked = request.urls;
        return protocol::VisitReply{{{.status = 500, .service = "web", .host = "host1"}, {}}};
      });
  world.putService(
      "web", "{hosts: [host1]}",
      "route: {host: [a.test, 192.0.2.7, b.test], path: /v1, redirect_from: c.test}\n");
  mustRun(world, deploy(kIngressService, kSystemVersion));
  const Outcome outcome = run(world, deploy("web", "1"));
  INFO(outcome.text());
  CHECK(outcome.done());
  CHECK(asked ==
        std::vector<std::string>{"http://a.test/v1", "http://192.0.2.7/v1", "http://b.test/v1"});
  CHECK(outcome.warned("http://a.test/v1 answers 500"));
  CHECK(outcome.warned("http://192.0.2.7/v1 gave no answer"));
  CHECK(outcome.text().contains("http://b.test/v1 was not checked"));
}

}  // namespace
}  // namespace cctl::opsim
