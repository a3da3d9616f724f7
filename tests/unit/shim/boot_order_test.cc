#include "shim/decide/boot_order.h"

#include <doctest/doctest.h>

#include <list>

namespace cctl::shim::boot_order_test {
namespace {

struct Instance {
  protocol::GenerationSpec spec{};
  GenerationRecord record{};
  Lifecycle state{spec.restart, record, WallTime(), 0};
  bool lacks_data = false;
};

class BootingHost {
 public:
  Instance& add(const std::string& service, std::vector<std::string> needs = {}) {
    Instance& one = instances_.emplace_back();
    one.spec.service = service;
    one.spec.needs = std::move(needs);
    one.state.phase = Phase::kStarting;
    return one;
  }

  // Each with its limit in seconds.
  std::string awaitedBy(const Instance& waiter) const {
    std::vector<BootingInstance> all;
    for (const Instance& one : instances_)
      all.push_back({one.spec, one.state, one.record, one.lacks_data});
    std::string text;
    for (const AwaitedInstance& one : BootRules(all).awaitedBy(waiter.spec))
      text += fmt::format("{}:{} ", one.ref.service, one.limit.count() / 1000);
    return text;
  }

 private:
  std::list<Instance> instances_;
};

TEST_CASE("boot order: only a dependency on its first start is awaited") {
  BootingHost host;
  Instance& db = host.add("db");
  const Instance& web = host.add("web", {"db 10.0.0.1 main=1", "elsewhere 10.0.0.2"});
  host.add("unrelated");
  REQUIRE(host.awaitedBy(web) == "db:30 ");
  SUBCASE("ready") { db.state.phase = Phase::kReady; }
  SUBCASE("stopped, or waiting for a master") { db.state.phase = Phase::kStopped; }
  SUBCASE("failed") { db.state.phase = Phase::kFailed; }
  SUBCASE("starting again") { db.record.backoff.consecutive = 1; }
  SUBCASE("without its data") { db.lacks_data = true; }
  SUBCASE("a job") { db.spec.schedule.emplace(); }
  SUBCASE("in a cycle") { db.spec.needs = {host.add("cache", {"web"}).spec.service}; }
  CHECK(host.awaitedBy(web) == "");
}

TEST_CASE("boot order: a chain has the longest start timeout behind it") {
  BootingHost host;
  host.add("db").spec.start_timeout = Millis(600'000);
  host.add("api", {"db"}).state.phase = Phase::kPreparing;
  CHECK(host.awaitedBy(host.add("web", {"api"})) == "api:600 ");
}

}  // namespace
}  // namespace cctl::shim::boot_order_test
