#include <set>

#include "shim/os/ports.h"
#include "shim/decide/backoff.h"
#include "support.h"

namespace cctl::shim {
namespace {

protocol::RestartPolicy policy(int limit = 100) {
  protocol::RestartPolicy made;
  made.backoff_min = Millis(100);
  made.backoff_max = Millis(3'000);
  made.limit_count = limit;
  made.limit_window = Millis(60'000);
  return made;
}

TEST_CASE("backoff: at once after a healthy life, then growing with jitter up to the most") {
  ManualClock clock;
  Backoff backoff(policy(), 1);
  backoff.wasReadyFor(Millis(1'000));
  CHECK(backoff.next(clock.steady()) == Millis(0));
  Millis expected(100);
  for (int i = 0; i < 8; ++i) {
    clock.advance(Millis(10));
    backoff.wasReadyFor(Millis(10));
    const auto delay = backoff.next(clock.steady());
    REQUIRE(delay);
    CHECK(*delay >= expected * 4 / 5);
    CHECK(*delay <= std::min(expected * 6 / 5, Millis(3'000)));
    expected = std::min(expected * 2, Millis(3'000));
  }
  backoff.wasReadyFor(Backoff::kStable);
  CHECK(backoff.next(clock.steady()) == Millis(0));
}

TEST_CASE("backoff: what never became ready again waits from the first time on") {
  ManualClock clock;
  Backoff backoff(policy(), 1);
  CHECK(*backoff.next(clock.steady()) >= Millis(80));
}

TEST_CASE("backoff: more restarts than the limit within the window end it; later ones count anew") {
  ManualClock clock;
  Backoff backoff(policy(3), 1);
  for (int i = 0; i < 3; ++i) CHECK(backoff.next(clock.steady()));
  CHECK_FALSE(backoff.next(clock.steady()));
  clock.advance(Millis(63'000));
  CHECK(backoff.next(clock.steady()));
  backoff.reset();
  for (int i = 0; i < 3; ++i) CHECK(backoff.next(clock.steady()));
  CHECK_FALSE(Backoff(policy(0), 1).next(clock.steady()));
}

TEST_CASE("backoff: its waits do not keep a crash loop below the limit") {
  ManualClock clock;
  protocol::RestartPolicy slow = policy(10);
  slow.backoff_max = Millis(30'000);
  Backoff backoff(slow, 1);
  for (int i = 0; i < 10; ++i) {
    backoff.wasReadyFor(Millis(1'500));
    const auto delay = backoff.next(clock.steady());
    REQUIRE(delay);
    clock.advance(*delay + Millis(1'500));
  }
  CHECK_FALSE(backoff.next(clock.steady()));
}

TEST_CASE("backoff: waits for a port grow like others, and count towards no limit") {
  ManualClock clock;
  Backoff backoff(policy(2), 1);
  backoff.wasReadyFor(Backoff::kStable);
  REQUIRE(backoff.next(clock.steady()) == Millis(0));
  CHECK(backoff.pause() <= Millis(120));
  for (int i = 0; i < 9; ++i) backoff.pause();
  CHECK(backoff.pause() >= Millis(2'400));
  CHECK(backoff.next(clock.steady()));
  CHECK_FALSE(backoff.next(clock.steady()));
}

TEST_CASE("backoff: the next supervisor counts on from where the last one was") {
  ManualClock clock;
  Backoff first(policy(5), 1);
  for (int i = 0; i < 3; ++i) REQUIRE(first.next(clock.steady()));
  Backoff second(policy(5), 1);
  second.resume(first.memory());
  CHECK(second.memory() == first.memory());
  const auto delay = second.next(clock.steady());
  REQUIRE(delay);
  CHECK(*delay >= Millis(640));  // the fourth: 800 ms, less a fifth
  CHECK(second.next(clock.steady()));
  CHECK_FALSE(second.next(clock.steady()));
}

protocol::PortWish wish(const std::string& name, int fixed = 0) {
  protocol::PortWish made;
  made.name = name;
  made.fixed = fixed;
  return made;
}

TEST_CASE("ports: inside the pool, different, none that is taken or spoken for") {
  std::set<int> busy = {101, 102};
  PortChooser chooser([&](int port, PortTest) { return busy.count(port) == 0; }, 3);
  ReservedPorts reserved{{103}, {104}, {105}, {}, {}};
  for (int i = 0; i < 50; ++i) {
    const auto ports = chooser.choose({wish("a"), wish("b")}, {100, 108}, reserved);
    REQUIRE(ports);
    CHECK(ports->at("a") != ports->at("b"));
    for (const auto& [name, port] : *ports) {
      CHECK(port >= 100);
      CHECK(port <= 108);
      CHECK(std::set<int>{101, 102, 103, 104, 105}.count(port) == 0);
    }
  }
}

TEST_CASE("ports: not always the lowest, so that a port rests after use") {
  std::set<int> seen;
  PortChooser chooser([](int, PortTest) { return true; }, 3);
  for (int i = 0; i < 50; ++i)
    seen.insert(chooser.choose({wish("a")}, {21000, 29999}, {})->at("a"));
  CHECK(seen.size() > 40);
}

TEST_CASE("ports: an exhausted pool, a bad pool and bad wishes are errors that say so") {
  PortChooser none([](int, PortTest) { return false; });
  auto ports = none.choose({wish("a")}, {100, 108}, {});
  REQUIRE_FALSE(ports);
  CHECK(ports.error().message.find("100-108") != std::string::npos);
  PortChooser all([](int, PortTest) { return true; });
  CHECK_FALSE(all.choose({wish("a")}, {108, 100}, {}));
  CHECK_FALSE(all.choose({wish("a")}, {0, 70000}, {}));
  CHECK_FALSE(all.choose({wish("a"), wish("a")}, {100, 108}, {}));
  CHECK_FALSE(all.choose({wish("")}, {100, 108}, {}));
  CHECK_FALSE(all.choose({wish("a", 70000)}, {100, 108}, {}));
}

TEST_CASE("ports: a fixed one must be free, unless an older generation of the instance has it") {
  PortChooser busy([](int, PortTest) { return false; });
  CHECK_FALSE(busy.choose({wish("a", 80)}, {100, 108}, {}));
  CHECK(busy.choose({wish("a", 80)}, {100, 108}, {{}, {80}, {}, {}, {}}));
  PortChooser idle([](int, PortTest) { return true; });
  CHECK(idle.choose({wish("a", 80)}, {100, 108}, {}));
  CHECK_FALSE(idle.choose({wish("a", 80)}, {100, 108}, {{80}, {}, {}, {{80, "web/0"}}, {}}));
  // Of generations that are over, a roll-back may need an automatic one again.
  CHECK(idle.choose({wish("a", 80)}, {100, 108}, {{80}, {}, {}, {}, {}}));
  CHECK_FALSE(idle.choose({wish("a")}, {80, 80}, {{80}, {}, {}, {}, {}}));
  // An automatic one does not take a fixed one of the same wish list.
  for (int i = 0; i < 20; ++i)
    CHECK(idle.choose({wish("a"), wish("b", 100)}, {100, 101}, {})->at("a") == 101);
}

TEST_CASE("ports: those of old generations are taken when the pool has no others") {
  PortChooser chooser([](int port, PortTest) { return port != 100; });
  const ReservedPorts reserved{{101, 102}, {103}, {102}, {{101, "web/0"}}, {102, 103}};
  for (int i = 0; i < 20; ++i) {
    CHECK(chooser.choose({wish("a")}, {100, 104}, reserved)->at("a") == 104);
    CHECK(chooser.choose({wish("a"), wish("b")}, {100, 104}, reserved)->at("b") == 103);
  }
  CHECK_FALSE(chooser.choose({wish("a"), wish("b"), wish("c")}, {100, 104}, reserved));
}

TEST_CASE("ports: one may still have connections on their way out, where there is no other") {
  PortChooser lingering(
      [](int port, PortTest test) { return port == 105 || test != PortTest::kUnused; });
  CHECK(lingering.choose({wish("a", 80)}, {100, 108}, {}));
  CHECK(lingering.choose({wish("a")}, {100, 108}, {})->at("a") == 105);
  CHECK(lingering.choose({wish("a"), wish("b")}, {100, 108}, {}));
}

}  // namespace
}  // namespace cctl::shim
