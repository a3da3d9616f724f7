#include "shim/decide/backup_turn.h"

#include <doctest/doctest.h>

#include "protocol/generation_spec.h"

namespace cctl::shim {
namespace {

using std::chrono::seconds;

// Three members with daily backups.
struct BackedUpMembers {
  BackedUpMembers() {
    for (int index = 0; index < 3; ++index)
      situation.registered.push_back(
          {{ServiceName("db"), index}, HostName("host1"), "192.0.2.1", {}, Version("1")});
    spec.stateful = true;
    spec.backup = {.cron = "@daily", .max_stop = seconds(20)};
  }
  bool stopsAfter(int time) {
    situation.of_leader.now += seconds(time);
    situation.wall += seconds(time);
    return turn.mayStop(spec, "host1", situation);
  }

  protocol::GenerationSpec spec;
  BackupSituation situation{.wall = WallTime(std::chrono::days(20'000))};
  BackupTurn turn;
};

TEST_CASE_FIXTURE(BackedUpMembers, "backup turn: without a master, stops lie far apart") {
  int least_gap = 45;
  SUBCASE("daily") {}
  SUBCASE("every 30 seconds") {
    spec.backup->cron = "*/30 * * * * *";
    least_gap = 7;
  }
  std::map<int, int> last_chance;
  for (int now = 1; now < 400; ++now) {
    situation.wall += seconds(1);
    for (spec.index = 0; spec.index < 3; ++spec.index) {
      if (!stopsAfter(0)) continue;
      for (const auto& [other, then] : last_chance)
        if (other != spec.index) CHECK(now - then >= least_gap);
      last_chance[spec.index] = now;
    }
  }
  CHECK(last_chance.size() == 3);
  CHECK(turn.turn() == protocol::RestartTurn::kNone);
}

TEST_CASE_FIXTURE(BackedUpMembers, "backup turn: a lone instance waits for nothing") {
  situation.registered.resize(1);
  SUBCASE("without a master") {}
  SUBCASE("with one") { situation.of_leader.endpoints = situation.registered; }
  CHECK(stopsAfter(30));
}

TEST_CASE_FIXTURE(BackedUpMembers, "backup turn: min_serving holds for good only with a master") {
  spec.backup->min_serving = 2;
  situation.registered.resize(1);
  SUBCASE("without a master") {
    CHECK_FALSE(stopsAfter(0));
    CHECK(stopsAfter(300));
  }
  SUBCASE("with one") {
    situation.of_leader.endpoints = situation.registered;
    CHECK_FALSE(stopsAfter(0));
    CHECK_FALSE(stopsAfter(86'400));
    CHECK(turn.turn() == protocol::RestartTurn::kAwaited);
    situation.of_leader.endpoints[0].state = EndpointState::kUnhealthy;
    CHECK(stopsAfter(0));
    CHECK(turn.turn() == protocol::RestartTurn::kGranted);
  }
}

}  // namespace
}  // namespace cctl::shim
