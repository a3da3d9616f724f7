#include "shim/ingress/pool_watch.h"

#include <doctest/doctest.h>

namespace cctl::shim::pool_watch_test {
namespace {

using Names = std::set<std::string>;

// Each server that is not set aside gets two requests in two seconds.
struct Pool {
  explicit Pool(const Names& names) {
    watch.setServers(names);
    for (const std::string& name : names) activity[name].is_up = true;
    after(4);
  }

  Names after(int seconds) {
    for (int passed = 0; passed < seconds; passed += 2) {
      for (auto& [name, server] : activity) {
        if (!watch.setAside(now).contains(name)) server.requests += 2;
        if (!hanging.contains(name)) server.answers = server.requests;
        if (!failing.contains(name)) server.succeeded = server.answers;
        server.sessions = server.requests - server.answers;
      }
      now += Millis(2'000);
      watch.record("worker", activity, now);
    }
    return watch.setAside(now);
  }

  PoolWatch watch;
  PoolActivity activity;
  Names hanging;
  Names failing;
  SteadyTime now = ManualClock().steady();
};

TEST_CASE("pool watch: a hanging server is set aside, and returns by itself") {
  Pool pool({"a", "b"});
  pool.hanging = {"a"};
  CHECK(pool.after(4).empty());
  REQUIRE(pool.after(2) == Names{"a"});
  SUBCASE("when it answers") {
    pool.hanging.clear();
    CHECK(pool.after(2).empty());
    CHECK(pool.watch.hangingFor("a", pool.now) == Millis(0));
  }
  SUBCASE("for a try, after longer and longer") {
    for (const int rest : {30, 60, 120, 120}) {
      CHECK(pool.after(rest - 2) == Names{"a"});
      CHECK(pool.after(2).empty());
      CHECK(pool.after(2) == Names{"a"});
    }
  }
  SUBCASE("when its peer is withdrawn") {
    pool.watch.setServers({"a"});
    CHECK(pool.watch.setAside(pool.now).empty());
  }
  SUBCASE("when its peer is down") {
    pool.activity["b"].is_up = false;
    CHECK(pool.after(2).empty());
  }
  SUBCASE("when its peer fails every request") {
    pool.failing = {"b"};
    CHECK(pool.after(10).empty());
  }
  SUBCASE("when its peer hangs too") {
    pool.hanging.insert("b");
    CHECK(pool.after(6).empty());
  }
}

TEST_CASE("pool watch: at most half are set aside, and none if all hang") {
  Pool most({"a", "b", "c", "d", "e"});
  most.hanging = {"a", "b", "c", "d"};
  CHECK(most.after(10).size() == 2);
  Pool all({"a", "b"});
  all.hanging = {"a", "b"};
  CHECK(all.after(10).empty());
  CHECK(all.watch.hangingFor("a", all.now) == Millis(0));
}

}  // namespace
}  // namespace cctl::shim::pool_watch_test
