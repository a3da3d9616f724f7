#include <doctest/doctest.h>

#include "shim/ingress/answer_history.h"
#include "shim/supervise/http_response.h"

namespace cctl::shim {
namespace {

TEST_CASE("visit: its answer does not count, even if a reading falls into it") {
  const WallTime now{std::chrono::hours(1)};
  ServerHistory history;
  ServerCounters before;
  const auto total_after = [&](const protocol::Answers& counted) {
    const ServerCounters reading{.answers = {{"web:http/10.0.0.1:80", counted}}};
    history.record(std::exchange(before, reading), reading, now);
    return history.report({.servers = true}, now).at(0).total;
  };
  history.discount("10.0.0.1:80", 500);
  CHECK(total_after({.total = 1, .errors = 1}) == protocol::Answers());
  total_after({.total = 2, .errors = 1});
  history.discount("10.0.0.1:80", 500);
  CHECK(total_after({.total = 2, .errors = 2}).errors == 0);
  CHECK(total_after({.total = 5, .errors = 5}) == protocol::Answers{.total = 3, .errors = 3});
}

TEST_CASE("visit: headers come from the final response, and not from its body") {
  const HttpResponse response = parseHttpResponse(
      "HTTP/1.1 103 Hints\r\nLocation: /a\r\n\r\nHTTP/1.1 302 Found\r\nLOCATION: /b\r\n\r\nAge: "
      "1\n");
  CHECK(httpHeaderOf(response.head, "location") == "/b");
  CHECK(httpHeaderOf(response.head, "age").empty());
}

}  // namespace
}  // namespace cctl::shim
