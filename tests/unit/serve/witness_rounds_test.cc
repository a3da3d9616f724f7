#include "serve/decide/witness_rounds.h"

#include <doctest/doctest.h>

#include "serve/decide/witness_check.h"

namespace cctl::serve::witness_test {
namespace {

using protocol::EndpointResult;
constexpr auto kPassed = EndpointResult::kPassed;
constexpr auto kFailed = EndpointResult::kFailed;
constexpr auto kNoAnswer = EndpointResult::kNoAnswer;
constexpr auto kNoConnection = EndpointResult::kNoConnection;
using Finding = WitnessRounds::Finding;
using Tried = WitnessRounds::Tried;

// One witness sees `own` at the instance, and `replica` at a replica.
Finding afterRounds(WitnessRounds& rounds, int count, EndpointResult own, EndpointResult replica,
                    Tried tried = Tried::kReplica) {
  for (int i = 0; i < count; ++i) {
    const int round = rounds.begin(2, Millis(2'000), Millis(0));
    rounds.onReply(round, HostName("host1"), Tried::kInstance, own, Millis(0));
    rounds.onReply(round, HostName("host1"), tried, replica, Millis(0));
  }
  return rounds.finding();
}

TEST_CASE("witnesses: a failure counts only if no firewall explains it") {
  const auto finding = [](EndpointResult own, EndpointResult replica, Tried tried) {
    WitnessRounds rounds;
    return afterRounds(rounds, 3, own, replica, tried);
  };
  CHECK(finding(kNoConnection, kPassed, Tried::kReplica) == Finding::kLost);
  CHECK(finding(kNoConnection, kNoConnection, Tried::kReplica) == Finding::kUnverified);
  CHECK(finding(kNoAnswer, kNoConnection, Tried::kReplica) == Finding::kLost);
  CHECK(finding(kNoAnswer, kNoAnswer, Tried::kReplica) == Finding::kUnverified);
  CHECK(finding(kFailed, kPassed, Tried::kReplica) == Finding::kLost);
  CHECK(finding(kFailed, kFailed, Tried::kReplica) == Finding::kUnverified);
  CHECK(finding(kFailed, kPassed, Tried::kReplicaOfOtherVersion) == Finding::kUnverified);
  CHECK(finding(kNoAnswer, kNoAnswer, Tried::kOwnReplica) == Finding::kUnverified);
  CHECK(finding(kNoAnswer, kPassed, Tried::kOwnReplica) == Finding::kLost);
  CHECK(finding(kNoConnection, kPassed, Tried::kOwnReplica) == Finding::kUnverified);
}

TEST_CASE("witnesses: a loss takes three rounds in a row, and one pass ends it") {
  WitnessRounds rounds;
  CHECK(afterRounds(rounds, 2, kNoAnswer, kPassed) == Finding::kNone);
  CHECK(afterRounds(rounds, 1, kPassed, kPassed) == Finding::kAnswers);
  CHECK(afterRounds(rounds, 2, kNoAnswer, kPassed) == Finding::kAnswers);
  CHECK(afterRounds(rounds, 1, kNoAnswer, kPassed) == Finding::kLost);
  CHECK(rounds.evidence() == "host1 got no answer in time");
  CHECK(afterRounds(rounds, 1, kNoConnection, kNoConnection) == Finding::kLost);
  CHECK(afterRounds(rounds, 1, kPassed, kPassed) == Finding::kAnswers);
}

TEST_CASE("witnesses: one that hangs does not hold the verdict back") {
  WitnessRounds rounds;
  for (int i = 0; i < 3; ++i)
    rounds.onReply(rounds.begin(2, Millis(2'000), Millis(i * 1'000)), HostName("host1"),
                   Tried::kInstance, EndpointResult::kNoAnswer, Millis(i * 1'000 + 2'000));
  CHECK_FALSE(rounds.isDue(Millis(5'000)));
  rounds.endLateRounds(Millis(6'000));
  CHECK(rounds.finding() == Finding::kLost);
}

TEST_CASE("witnesses: they use the best check that another host can make") {
  Manifest manifest;
  manifest.ports = {{.name = "admin", .fixed = {}, .local = true}, {.name = "main", .fixed = {}}};
  manifest.health.ready = HttpProbe{"main", "/ready"};
  manifest.health.live = Liveness{HttpProbe{"main", "/live"}};
  const auto check = [&] { return witnessCheckOf(manifest).value_or(WitnessCheck()); };
  CHECK(check().request.path == "/ready");
  manifest.health.ready = HttpProbe{"admin", "/ready"};
  CHECK(check().request.path == "/live");
  CHECK_FALSE(check().shows_readiness);
  manifest.health.live.reset();
  CHECK(check().port == "main");
  CHECK(check().request.check == protocol::EndpointCheck::kTcp);
  manifest.ports.pop_back();
  CHECK_FALSE(witnessCheckOf(manifest));
}

}  // namespace
}  // namespace cctl::serve::witness_test
