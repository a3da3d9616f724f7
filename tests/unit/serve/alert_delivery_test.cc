// What a target gets after it has failed, and the messages of pagers.
#include <doctest/doctest.h>

#include "serve/alerts/alert_queue.h"
#include "serve/alerts/deliveries.h"
#include "serve/alerts/pager_messages.h"
#include "unit/serve/fake_cluster.h"

namespace cctl::serve::delivery_test {
namespace {

using namespace std::chrono_literals;
using Fault = AlertDelivery::Fault;
using Texts = std::vector<std::string>;

constexpr char kTarget[] = "target";

// One target, with the steps of AlertSender in between.
struct OneTarget {
  void open(const std::string& id) {
    state.open[id] = {.alert = {.id = id, .event = "problem", .text = id, .at = wall()},
                      .notified = {kTarget}};
  }
  void event(const std::string& id) {
    state.outbox.push_back({{.id = id, .event = "crash", .text = id, .at = wall()}, {kTarget}});
  }
  void refuseAll(Fault fault, Millis retry_after = {}) {
    refuses = [](const Alert&) { return true; };
    refusal.fault = fault;
    refusal.retry_after = retry_after;
  }
  void run(Millis span) {
    for (const Millis end = now + span; now < end; now += 250ms) {
      queueDifferences(state, kTarget, kind);
      const std::vector<Alert> due = queue.take({waitingFor(state, kTarget, 50, wall())}, now);
      if (due.empty()) continue;
      ++attempts;
      const bool is_refused = refuses && std::ranges::any_of(due, refuses);
      queue.finish(due, is_refused ? refusal : AlertDelivery(), now);
      if (is_refused) {
        state.failing.try_emplace(kTarget, FailingTarget{.since = wall()});
        dropExpired(state, kTarget, wall());
        continue;
      }
      noteAccepted(state, kTarget, kind, due, wall());
      for (const Alert& one : due) got.push_back((one.resolved ? "end of " : "") + one.text);
    }
  }
  WallTime wall() const { return WallTime(now); }

  AlertState state{};
  AlertQueue queue{};
  WebhookKind kind = WebhookKind::kPlain;
  Millis now{0};
  std::function<bool(const Alert&)> refuses{};
  AlertDelivery refusal{.sent = fail(Code::kFailed, "no")};
  int attempts = 0;
  Texts got{};
};

TEST_CASE_FIXTURE(OneTarget, "delivery: an open alert outlasts an outage, and a drop is reported") {
  for (const Fault fault : {Fault::kUnavailable, Fault::kFailed}) {
    *static_cast<OneTarget*>(this) = {};
    open("down");
    event("crash");
    refuseAll(fault);
    run(1h);
    CHECK(attempts < 140);
    refuses = nullptr;
    run(10min);
    std::ranges::sort(got);
    REQUIRE(got.size() == 2);
    CHECK(got[0].starts_with("1 alert could not be sent here since"));
    CHECK(got[1] == "down");
  }
}

TEST_CASE_FIXTURE(OneTarget, "delivery: Retry-After is heeded, as seconds or as a date") {
  open("down");
  refuseAll(Fault::kUnavailable, 120s);
  run(120s);
  CHECK(attempts == 1);
  CHECK(pauseAfter({{"retry-after", "90"}}, {}) == 90s);
  CHECK(pauseAfter({{"retry-after", "Thu, 01 Jan 1970 00:02:00 GMT"}}, WallTime(30s)) == 90s);
  CHECK(pauseAfter({{"retry-after", "99999999999"}}, {}) == 1h);
  for (const char* wrong : {"", "-5", "soon"})
    CHECK(pauseAfter({{"retry-after", wrong}}, {}) == 0s);
}

TEST_CASE_FIXTURE(OneTarget, "delivery: an alert that is refused for good blocks no other") {
  refuses = [](const Alert& one) { return one.id == "a poison"; };
  refusal.fault = Fault::kFailed;
  for (const char* id : {"a poison", "b", "c"}) open(id);
  run(30s);
  CHECK(got == Texts{"b", "c"});
  run(1h);
  open("later");
  run(3s);
  CHECK(got.back() == "later");
  refuses = nullptr;
  run(61s);
  CHECK(got == Texts{"b", "c", "later", "a poison"});
}

TEST_CASE_FIXTURE(OneTarget, "delivery: a target that recovers gets everything in order") {
  for (const Fault fault : {Fault::kUnavailable, Fault::kFailed, Fault::kRejected})
    for (Millis outage = 1s; outage < 3min; outage += 7s) {
      *static_cast<OneTarget*>(this) = {};
      refuseAll(fault);
      for (const char* id : {"a", "b", "c"}) {
        event(id);
        run(outage);
      }
      // A recovery between a refusal and its probe cannot be told from a refusal of one alert.
      for (int before = -1; std::exchange(before, attempts) != attempts;) run(250ms);
      refuses = nullptr;
      event("d");
      run(2min);
      CHECK(got == Texts{"a", "b", "c", "d"});
    }
}

TEST_CASE_FIXTURE(OneTarget,
                  "delivery: many rejected events block no alert, and are dropped late") {
  refuses = [](const Alert& one) { return one.event == "crash"; };
  refusal.fault = Fault::kRejected;
  for (int i = 0; i < 20; ++i) event(std::to_string(i));
  run(5min);
  open("down");
  run(3s);
  CHECK(got == Texts{"down"});
  CHECK(state.outbox.size() == 20);
  run(7min);
  CHECK(state.outbox.empty());
  CHECK(got.back().starts_with("20 alerts could not be sent"));
}

TEST_CASE_FIXTURE(OneTarget, "delivery: in a backlog, an old end stays before the next outage") {
  for (int i = 0; i < 60; ++i) event(std::to_string(i));
  for (const bool resolved : {false, true})
    state.outbox.push_back(
        {{.id = "old", .event = "problem", .text = "old", .resolved = resolved}, {kTarget}});
  open("down");
  run(2s);
  got.resize(3);
  CHECK(got == Texts{"old", "end of old", "down"});
}

TEST_CASE_FIXTURE(OneTarget, "delivery: a pager has no warning beside the critical alert") {
  for (const WebhookKind one :
       {WebhookKind::kSlack, WebhookKind::kPagerDuty, WebhookKind::kAlertmanager}) {
    *static_cast<OneTarget*>(this) = {.kind = one};
    for (const std::string severity : {"warning", "critical"}) {
      open(severity);
      state.open.at(severity).alert.service = "web";
      state.open.at(severity).alert.critical = severity == "critical";
      state.open.at(severity).incident = "web " + severity;
      run(1min);
    }
    CHECK(acceptedBy(state, kTarget).size() == (isPager(one) ? 1 : 2));
    state.open.erase("critical");
    run(1min);
    CHECK(got == (isPager(one) ? Texts{"warning", "critical", "end of warning", "warning"}
                               : Texts{"warning", "critical"}));
  }
}

TEST_CASE("delivery: the user name tells two webhooks apart, and the password does not") {
  const auto key = [](const char* url) {
    return targetKey({.target = WebhookTarget{.url = {url, {}}}});
  };
  CHECK(key("http://a:x@pager.test/") != key("http://b:x@pager.test/"));
  CHECK(key("http://a:x@pager.test/") == key("http://a:y@pager.test/"));
}

TEST_CASE_FIXTURE(OneTarget, "delivery: an open alert overtakes a backlog of events") {
  for (int i = 0; i < 500; ++i) event(std::to_string(i));
  open("down");
  run(2s);
  CHECK(got.at(0) == "down");
}

TEST_CASE_FIXTURE(OneTarget, "delivery: PagerDuty gets the end of a one-time event") {
  kind = WebhookKind::kPagerDuty;
  event("crash");
  run(kEventLasts);
  CHECK(got == Texts{"crash"});
  run(10s);
  CHECK(got == Texts{"crash", "end of crash"});
}

TEST_CASE_FIXTURE(OneTarget, "delivery: only a pager is told of a silent change of severity") {
  for (const auto& [one, messages] : {std::pair(WebhookKind::kSlack, 1U),
                                      {WebhookKind::kPagerDuty, 2U},
                                      {WebhookKind::kAlertmanager, 3U}}) {
    *static_cast<OneTarget*>(this) = {.kind = one};
    open("disk");
    for (const bool critical : {false, true, false}) {
      state.open.at("disk").alert.critical = critical;
      run(10s);
    }
    CHECK(got.size() == messages);
  }
}

TEST_CASE_FIXTURE(OneTarget, "delivery: the state of a 0.10.0 leader repeats nothing") {
  test::FakeCluster cluster(1);
  const auto open_json = [](const char* id) {
    return fmt::format(R"("{0}":{{"alert":{{"id":"{0}","event":"problem","text":"{0}",)"
                       R"("at":"1970-01-01T00:00:00Z"}},"notified":["target"],"critical":true}})",
                       id);
  };
  const JsonText old{fmt::format(
      R"({{"format":1,"floor":"1970-01-01T00:00:00Z","seen":{{}},"open":{{{},{}}},"outbox":[)"
      R"({{"alert":{{"id":"waits","event":"problem","text":"waits","at":"1970-01-01T00:00:00Z"}},)"
      R"("targets":["target"]}}]}})",
      open_json("sent"), open_json("waits"))};
  REQUIRE(cluster.registers().write("alerts", 0, old));
  state = readAlertState(cluster.registers(), {}).value();
  CHECK(state.open.at("sent").alert.critical);
  run(1min);
  CHECK(got == Texts{"waits"});
}

TEST_CASE_FIXTURE(OneTarget, "delivery: a full register keeps the open alerts that wait") {
  test::FakeCluster cluster(1);
  for (int i = 0; i < 300; ++i) open(std::to_string(i));
  for (auto& [key, one] : state.open) one.message = std::string(900, 'x');
  queueDifferences(state, kTarget, kind);
  REQUIRE(writeAlertState(cluster.registers(), state, 0).value().swapped);
  CHECK_FALSE(writeAlertState(cluster.registers(), {}, 0).value().swapped);
  state = readAlertState(cluster.registers(), {}).value();
  run(1min);
  CHECK(got.size() == 300);
}

TEST_CASE("pagers: a rise to critical ends Alertmanager's warning") {
  const Alert risen{.id = "a@1",
                    .event = "problem",
                    .service = "web",
                    .text = "down\n  next: logs",
                    .critical = true,
                    .had_other_severity = true};
  const Json message = alertmanagerMessage("prod", std::vector{risen}, WallTime(1min));
  REQUIRE(message.size() == 2);
  CHECK(message[0]["labels"]["severity"] == "warning");
  CHECK(message[0]["endsAt"] == formatTime(WallTime()));
  CHECK(message[1]["labels"] == Json{{"alertname", "problem"},
                                     {"cluster", "prod"},
                                     {"severity", "critical"},
                                     {"id", "a@1"},
                                     {"service", "web"}});
  CHECK(message[1]["annotations"]["summary"] == "down");
  CHECK(message[1]["endsAt"] == formatTime(WallTime(16min)));
}

TEST_CASE("pagers: an event keeps PagerDuty's limits, and output stays text") {
  const std::string output = R"("}, "event_action": "resolve", {{ .x }} <!here>)";
  Alert alert{.id = std::string(300, 'i'),
              .event = "crash",
              .text = std::string(2'000, 'x'),
              .lines = {output}};
  const Json trigger = Json::parse(dumpJson(pagerDutyEvent("prod", "key", alert)));
  CHECK(trigger["event_action"] == "trigger");
  CHECK(trigger["dedup_key"].get<std::string>().size() <= 255);
  CHECK(trigger["payload"]["summary"].get<std::string>().size() <= 1'024);
  CHECK(trigger["payload"]["source"] == "prod");
  CHECK(trigger["payload"]["custom_details"]["lines"][0] == output);
  CHECK(alertmanagerMessage("prod", std::vector{alert}, {})[0]["annotations"]["lines"] == output);
  alert.resolved = true;
  CHECK(pagerDutyEvent("prod", "key", alert) == Json{{"routing_key", "key"},
                                                     {"event_action", "resolve"},
                                                     {"dedup_key", trigger["dedup_key"]}});
}

}  // namespace
}  // namespace cctl::serve::delivery_test
