// What the answers to visitors decide: rollouts, and the problems of routes.
#include "ops/ingress/answer_verdict.h"

#include <doctest/doctest.h>

#include <random>

#include "ops/ingress/outliers.h"
#include "ops/ingress/peaks.h"
#include "ops/ingress/route_errors.h"
#include "ops/ingress/trial_visits.h"
#include "ops/queries/past_clients.h"

namespace cctl::ops::answer_verdict_test {
namespace {

using enum AnswerVerdict;
using protocol::Answers;

// A rollout of one instance after another, behind one proxy, with random visitors.
struct Rollout {
  uint64_t seed = 0;
  int instances = 1;
  double rate = 1;  // requests a second, to all instances
  double old_share = 0;
  double new_share = 0;
  ErrorLimit limit{};
  std::pair<Millis, Millis> outage{};  // in which all requests fail

  Millis waited{0};

  AnswerVerdict run() {
    random_.seed(seed);
    servers_ = {{"web", "old"}, {"web", "new"}};
    Answers past;
    Millis covered{0};
    for (const Millis window : protocol::kAnswerWindows) {
      past += draw(window - std::exchange(covered, window), 1, old_share);
      servers_[0].recent.push_back(past);
    }
    pass(Millis(0), 0);
    for (int done = 1; done <= instances; ++done) {
      pass(Millis(2'000), done - 1);
      tally_.open({"new"}, static_cast<double>(done) / instances);
      AnswerVerdict verdict = kWait;
      for (; (verdict = judgeAnswers(tally_.evidence(), limit, waited)) == kWait; waited += kPoll)
        pass(kPoll, done);
      if (verdict != kUnknown) return verdict;
    }
    return kUnknown;
  }

  static constexpr Millis kPoll{250};

  Answers draw(Millis time, double part, double share) {
    const double mean = rate * part * std::chrono::duration<double>(time).count();
    const uint64_t total = mean > 0 ? std::poisson_distribution<uint64_t>(mean)(random_) : 0;
    const uint64_t errors = std::binomial_distribution<uint64_t>(total, share)(random_);
    return {total, errors, 0, total - errors};
  }

  void pass(Millis time, int fresh) {
    const double part = static_cast<double>(fresh) / instances;
    const bool is_out = outage.first <= now_ && now_ < outage.second;
    servers_[0].total += draw(time, 1 - part, is_out ? 1 : old_share);
    servers_[1].total += draw(time, part, is_out ? 1 : new_share);
    tally_.take({{HostName("host1"), servers_}}, now_ += time);
  }

  std::mt19937_64 random_{};
  std::vector<protocol::ServerTraffic> servers_{};
  AnswerTally tally_{};
  Millis now_{0};
};

// From 0 to 1, spread evenly over the seeds.
double fractionOf(uint64_t seed, uint64_t factor) {
  return static_cast<double>(seed * factor % 1'000) / 999;
}

TEST_CASE("answers: of 10,000 rollouts of a good version, at most one is rolled back") {
  int rolled_back = 0, passed = 0;
  for (uint64_t seed = 0; seed < 10'000; ++seed) {
    const double share = seed % 2 == 0 ? 0.2 : 0.2 * fractionOf(seed, 7);
    const AnswerVerdict verdict =
        Rollout{seed, 1 + static_cast<int>(seed % 7), 0.1 * std::pow(10'000, fractionOf(seed, 13)),
                share, share}
            .run();
    rolled_back += static_cast<int>(verdict == kWorse);
    passed += static_cast<int>(verdict == kGood);
  }
  CHECK(rolled_back <= 1);
  CHECK(passed > 6'000);
}

TEST_CASE("answers: at 5 requests a second, a version that fails them all is always caught") {
  int missed = 0;
  for (uint64_t seed = 0; seed < 10'000; ++seed) {
    const int instances = 1 + static_cast<int>(seed % 7);
    missed += static_cast<int>(
        Rollout{seed, instances, 5.0 * instances, 0.2 * fractionOf(seed, 7), 1}.run() != kWorse);
  }
  CHECK(missed == 0);
}

TEST_CASE("answers: an outage that old and new instances share causes no rollback") {
  int rolled_back = 0;
  for (uint64_t seed = 0; seed < 1'000; ++seed) {
    const Millis begins(2'000 + seed % 5 * 500);
    Rollout rollout{.seed = seed,
                    .instances = 2 + static_cast<int>(seed % 4),
                    .rate = 12,
                    .outage = {begins, begins + Millis(3'000 + seed % 7 * 5'000)}};
    rolled_back += static_cast<int>(rollout.run() == kWorse);
  }
  CHECK(rolled_back == 0);
}

TEST_CASE("answers: an outage that began just before the rollout causes no rollback") {
  const Answers past{80, 40, 0, 40};
  std::vector<protocol::ServerTraffic> servers = {{"web", "old", past, {past, past, past}},
                                                  {"web", "new"}};
  AnswerTally tally;
  tally.take({{HostName("host1"), servers}}, Millis(0));
  servers[0].total += {8, 8};
  tally.take({{HostName("host1"), servers}}, Millis(250));
  tally.open({"new"}, 1);
  servers[1].total += {30, 30};
  tally.take({{HostName("host1"), servers}}, Millis(1'250));
  CHECK(judgeAnswers(tally.evidence(), {}, Millis(1'000)) != kWorse);
}

TEST_CASE("answers: a quiet site catches a version that fails every request") {
  int missed = 0;
  for (uint64_t seed = 0; seed < 1'000; ++seed)
    missed += static_cast<int>(Rollout{.seed = seed, .rate = 1.3, .new_share = 1}.run() != kWorse);
  CHECK(missed <= 1);
}

TEST_CASE("answers: a new instance that hangs holds the rollout up, and then fails it") {
  AnswerEvidence evidence{.fresh = {4}, .old = {500}, .hanging_for = Millis(35'000)};
  CHECK(judgeAnswers(evidence, {}, Millis(35'000)) == kWait);
  evidence.hanging_for = Millis(45'000);
  CHECK(judgeAnswers(evidence, {}, Millis(45'000)) == kHangs);
}

TEST_CASE("answers: the only instance hangs if the old one was quick to answer") {
  for (const uint64_t long_polls : {0U, 55U}) {
    std::vector<protocol::ServerTraffic> servers = {
        {"web",
         "old",
         {900, 0, 0, 900 - long_polls},
         {{10, 0, 0, 10}, {30, 0, 0, 30}, {300, 0, 0, 300}}},
        {"web", "new"}};
    AnswerTally tally;
    tally.take({{HostName("host1"), servers}}, Millis(0));
    tally.open({"new"}, 1);
    Millis now{0};
    while (judgeAnswers(tally.evidence(), {}, now) == kWait) {
      ++servers[1].total.total;
      tally.take({{HostName("host1"), servers}}, now += Millis(1'000));
    }
    CHECK(judgeAnswers(tally.evidence(), {}, now) == (long_polls == 0 ? kHangs : kUnknown));
  }
}

TEST_CASE("outliers: an instance is named only if its peers have answered in the same seconds") {
  const auto named = [](const std::vector<protocol::RecentAnswers>& servers) {
    std::vector<protocol::ServerTraffic> traffic;
    traffic.reserve(servers.size());
    for (const auto& recent : servers)
      traffic.push_back({"web", std::to_string(traffic.size()), {}, recent});
    std::string addresses;
    for (const Outlier& one : findOutliers(traffic)) addresses += one.address;
    return addresses;
  };
  const protocol::RecentAnswers good{{2, 0, 0, 2}, {6, 0, 0, 6}, {379, 0, 0, 379}};
  const protocol::RecentAnswers bad{{2, 2}, {6, 6}, {13, 13}};
  CHECK(named({good, bad, good, bad}) == "13");
  CHECK(named({bad, bad}).empty());
  CHECK(named({{{10, 10}, {30, 30}, {30, 30}}, {{}, {26, 0, 0, 26}, {300, 0, 0, 300}}}).empty());
  CHECK(named({bad, {{2, 1, 0, 1}, {6, 5, 0, 1}, {379, 12, 0, 367}}}).empty());
  CHECK(named({good, {{2, 0, 0, 2}, {6, 4, 0, 2}, {40, 38, 0, 2}}}).empty());
}

TEST_CASE("outliers: a few slow requests are no certain hang") {
  const auto is_certain = [](uint64_t unanswered, int seconds) {
    return findOutliers({{.service = "web",
                          .address = "a",
                          .recent = {{}, {}, {.total = 50 + unanswered, .succeeded = 50}},
                          .hanging_for = std::chrono::seconds(seconds)}})
        .at(0)
        .is_certain;
  };
  CHECK_FALSE(is_certain(2, 120));
  CHECK_FALSE(is_certain(5, 65));
  CHECK(is_certain(4, 80));
  CHECK(is_certain(12, 30));
  CHECK(is_certain(0, 400));
}

TEST_CASE("peaks: only more requests than a working release can answer are one") {
  const auto peak = [](const protocol::Traffic& rate, const Answers& answers,
                       uint64_t earlier_successes = 0) {
    return describePeak({.routes = {{.route = "a.test/", .service = "web", .rate = rate}},
                         .history = {{.rate = {.requests = 10, .answers = 10}}},
                         .servers = {{.service = "web",
                                      .address = "a",
                                      .total = {.succeeded = answers.succeeded + earlier_successes},
                                      .recent = {answers, answers, answers}}}});
  };
  Answers answers{.total = 900, .errors = 600, .succeeded = 300};
  const protocol::Traffic refused{.requests = 50, .errors = 40, .answers = 50};
  CHECK(peak({.requests = 50}, answers) == "traffic has risen from 10.0 to 50.0 requests a second");
  CHECK(peak({.requests = 15}, answers).empty());
  CHECK(peak({.requests = 50}, {.total = 900, .errors = 900}).empty());
  CHECK_FALSE(peak({.requests = 50}, {.total = 900, .errors = 900}, 100).empty());
  CHECK(peak(refused, answers).empty());
  answers.unavailable = answers.errors;
  CHECK_FALSE(peak(refused, answers).empty());
}

TEST_CASE("route errors: they are ongoing for 30 seconds after the last") {
  for (const uint64_t fresh : {0U, 1U})
    CHECK(findRouteErrors({.routes = {{.route = "a.test/",
                                       .service = "web",
                                       .recent = {{}, {fresh, fresh}, {20, 20}}}}})
              .at("web")
              .is_ongoing == (fresh > 0));
}

TEST_CASE("answers: the wait depends on the traffic") {
  Rollout quiet{.rate = 0.2}, busy{.rate = 500},
      watched{.rate = 500, .limit = {.time = Millis(60'000)}};
  CHECK(quiet.run() == kUnknown);
  CHECK(quiet.waited == Millis(0));
  CHECK(busy.run() == kGood);
  CHECK(busy.waited == Rollout::kPoll);
  CHECK(watched.run() == kGood);
  CHECK(watched.waited == Millis(60'000));
}

TEST_CASE("answers: a manifest can set a lower share") {
  CHECK(Rollout{.rate = 100, .new_share = 0.15}.run() == kGood);
  CHECK(Rollout{.rate = 100, .new_share = 0.15, .limit = {.percent = 10}}.run() == kWorse);
}

TEST_CASE("answers: only plain evidence against the new instances counts") {
  const auto judge = [](const AnswerEvidence& evidence, const ErrorLimit& limit = {}) {
    return judgeAnswers(evidence, limit, Millis(10'000));
  };
  const Answers failed{40, 40}, good{1'000};
  CHECK(judge({failed, good}) == kWorse);
  CHECK(judge({{9, 9}, good}) == kUnknown);
  CHECK(judge({{13, 13}, {379}}) == kWorse);
  CHECK(judge({failed, {}}) == kUnknown);
  CHECK(judge({failed, {1'000, 900}}) == kGood);
  // The database went away just before the new instance got visitors, or just after.
  CHECK(judge({.fresh = failed, .old = {1'000, 30}, .latest = {30, 30}}) == kUnknown);
  CHECK(judge({.fresh = failed, .old = {1'000, 30}, .latest = {30}, .beside = {30, 30}}) ==
        kUnknown);
  CHECK(judge({{40, 40, 40}, good}) == kUnavailable);
  CHECK(judge({{40, 40, 40}, good}, {.percent = 50}) == kWorse);
}

TEST_CASE("answers: errors that last through the wait need only a quarter") {
  Rollout rollout{.rate = 20, .new_share = 0.35};
  CHECK(rollout.run() == kWorse);
  CHECK(rollout.waited == Millis(10'000));
  CHECK(hasManyErrors({{200, 30}, {1'000}}));
  CHECK_FALSE(hasManyErrors({{200, 30}, {1'000, 150}}));
}

TEST_CASE("answers: requests in progress are neither good nor bad") {
  const auto judge = [](const Answers& fresh) {
    return judgeAnswers({.fresh = fresh, .old = {1'000, 200}, .rate = 50}, {}, Millis(2'000));
  };
  CHECK(judge({100, 20}) == kWait);
  CHECK(judge({100, 0}) == kWait);
  CHECK(judge({100, 20, 0, 75}) == kGood);
}

TEST_CASE("answers: a canary that gets only a crawler on a sticky route is not worse") {
  for (const bool is_sticky : {true, false}) {
    AnswerTally tally({"new"}, is_sticky);
    tally.take(
        {{HostName("host1"),
          {{"web", "new", {}, {{}, {}, {50, 50}}}, {"web", "old", {}, {{}, {}, {1'950, 100}}}}}},
        Millis(0));
    tally.open({}, 1.0 / 8);
    CHECK((judgeAnswers(tally.evidence(), {}, Millis(10'000)) == kWorse) != is_sticky);
  }
}

TEST_CASE("answers: a tally drops what both versions may have answered, and survives a new shim") {
  const auto counts = [](Answers total) {
    return AnswerTally::Counts{{HostName("host1"), {{"web", "a", total, {{5}, {9}, {50}}}}}};
  };
  AnswerTally tally;
  tally.take(counts({100}), Millis(0));
  tally.suspend({"a"});
  tally.take(counts({130, 15}), Millis(1'000));
  tally.open({"a"}, 1);
  tally.take({}, Millis(1'500));
  tally.take(counts({140, 25}), Millis(2'000));
  tally.take(counts({3, 3}), Millis(3'000));
  CHECK(tally.evidence().fresh == Answers{13, 13});
  CHECK(tally.evidence().old == Answers{50});
}

TEST_CASE("route errors: a few failures are no problem, and good answers end one") {
  const auto text = [](protocol::RecentAnswers recent) {
    auto found = findRouteErrors({{{"a.test/", "web", {}, {}, std::move(recent)}}});
    return found["web"].text;
  };
  CHECK(text({}).empty());
  CHECK(text({{3, 3}, {5, 5}, {9, 9}}).empty());
  CHECK(text({{500, 100}, {1'500, 300}, {9'000, 1'800}}).empty());
  CHECK(text({{4, 4}, {12, 10}, {90, 10}}) ==
        "10 of 12 requests to a.test/ failed in the last 30s");
  CHECK(text({{}, {1, 1}, {12, 12}}) == "12 of 12 requests to a.test/ failed in the last 5m");
  CHECK(text({{2, 0}, {6, 4}, {60, 58}}).empty());
  CHECK(text({{4, 4}, {12, 8}, {900, 12}}) == "8 of 12 requests to a.test/ failed in the last 30s");
}

TEST_CASE("route errors: requests that visitors give up count only if nothing is answered") {
  const auto fails = [](const Answers& answers) {
    return findRouteErrors({.servers = {{"web", "", {}, {answers, answers, answers}}}})
        .contains("web");
  };
  CHECK(fails({80, 60, 0, 1}));
  CHECK_FALSE(fails({80, 50, 0, 30}));
  CHECK_FALSE(fails({80}));
  const protocol::ServerTraffic replaced{.service = "web",
                                         .address = "old",
                                         .recent = {{}, {}, {90, 0, 0, 90}},
                                         .has_recovered = true};
  CHECK(findRouteErrors({.servers = {replaced, {"web", "new", {}, {{5, 5}, {15, 15}, {20, 20}}}}})
            .contains("web"));
}

TEST_CASE("past clients: the records of all hosts are joined, with their gaps") {
  const auto at = [](int hour) { return WallTime(std::chrono::hours(hour)); };
  const HostName a("a"), b("b");
  const PastClients past = joinUses(
      {{a,
        {{{{"db", "link", "web", 2, at(5)},
           {"db", "direct", "10.0.0.2", 1, at(4)},
           {"db", "naming", "db", 1, at(9)}},
          {{at(0), at(9)}}}}},
       {b, {{{{"db", "link", "web", 3, at(8)}}, {{at(2), at(3)}, {at(6), at(9)}}}, {"10.0.0.2"}}}},
      at(1));
  REQUIRE(past.clients.size() == 2);
  CHECK(past.clients[0].count == 5);
  CHECK(past.clients[0].last == at(8));
  CHECK(past.clients[1].peer_host == b);
  REQUIRE(past.gaps.size() == 2);
  CHECK(past.gaps[0].span == protocol::TimeSpan{at(3), at(6)});
  CHECK(past.gaps[1].span == protocol::TimeSpan{at(1), at(2)});
  CHECK(past.gaps[1].hosts == std::vector{b});
}

TEST_CASE("answers: a version that rejects every visitor fails after the whole wait") {
  AnswerEvidence evidence{
      .fresh = {.total = 40, .succeeded = 40, .rejected = 40},
      .old = {.total = 100, .succeeded = 100, .rejected = 60},  // of an earlier attempt
      .rejects_route = true};
  CHECK(judgeAnswers(evidence, {}, Millis(20'000)) == kWait);
  CHECK(judgeAnswers(evidence, {}, Millis(30'000)) == kRejects);
  SUBCASE("a visitor beside a scanner") { evidence.fresh.rejected = 39; }
  SUBCASE("only a scanner") { evidence.rejects_route = false; }
  CHECK(judgeAnswers(evidence, {}, Millis(0)) == kGood);
}

TEST_CASE("answers: a rejection counts only if the old version answers that request otherwise") {
  for (const auto& [old, fresh, counts] : std::vector<std::tuple<int, int, bool>>{{200, 400, true},
                                                                                  {302, 403, true},
                                                                                  {200, 200, false},
                                                                                  {404, 404, false},
                                                                                  {404, 400, true},
                                                                                  {0, 400, false},
                                                                                  {200, 0, false}})
    CHECK(findRejection({{"shop/", old}}, {{"shop/", fresh}}).is_fault == counts);
}

TEST_CASE("answers: a new login behind another 4xx is named, but is no fault") {
  for (const auto& [old, fresh] : {std::pair{404, 401}, {404, 403}, {401, 403}}) {
    const Rejection found = findRejection({{"api/", old}}, {{"api/", fresh}});
    CHECK_FALSE(found.is_fault);
    CHECK_FALSE(found.text.empty());
  }
  CHECK(findRejection({{"api/", 401}}, {{"api/", 404}}).is_fault);
  for (const char* other : {"admin/", "shop/"})
    CHECK(findRejection({{"api/", 404}, {other, 200}}, {{"api/", 401}, {other, 401}}).is_fault);
}

}  // namespace
}  // namespace cctl::ops::answer_verdict_test
