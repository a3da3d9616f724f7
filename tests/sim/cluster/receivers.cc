#include "sim/cluster/receivers.h"

#include <nlohmann/json.hpp>
#include <set>

#include "serve/alerts/alert_messages.h"
#include "sim/cluster/cluster.h"

namespace cctl::opsim {
namespace {

constexpr Millis kReceiverAnswersAfter{40};
constexpr Millis kReceiverAsksForPause{20'000};
constexpr Millis kReceiversAgreeWithin{240'000};

const std::map<std::string, LeaderAlert>& receiverRules() {
  using enum LeaderEvent;
  static const std::map<std::string, LeaderAlert> rules = {
      {"chat",
       {.on = {kProblem, kHostDown, kCrash, kCrashLoop, kFailover},
        .target = WebhookTarget{.url = {"http://chat.test/", {}}}}},
      {"alertmanager",
       {.on = {kProblem, kHostDown},
        .target = WebhookTarget{.url = {"http://alertmanager.test/api/v2/alerts", {}}}}},
      {"pagerduty",
       {.on = {kProblem, kFailover},
        .target = WebhookTarget{.url = {"http://pagerduty.test/", {}}, .routing_key = {"k", {}}}}}};
  return rules;
}

bool isOfOneTimeEvent(const std::string& id) {
  return id.starts_with("crash/") || id.starts_with("failover/host") ||
         id.starts_with("failover-failed/") || id.starts_with("undelivered/");
}

// Whether this is the warning of a service whose critical alert the target should have.
bool isBesideCriticalAlert(const Json& open, const Json& all, const std::string& target) {
  const std::string service = open.at("alert").value("service", "");
  if (open.value("critical", false) || open.value("incident", "") != service + " warning")
    return false;
  return std::any_of(all.begin(), all.end(), [&](const Json& other) {
    return other.value("critical", false) &&
           (other.value("incident", "") == service + " critical" ||
            other.value("incident", "") == service + " down") &&
           other.value("notified", std::set<std::string>()).contains(target);
  });
}

}  // namespace

bool& schedulesHaveReceivers() {
  static bool have = false;
  return have;
}

std::shared_ptr<const Inventory> Receivers::addTargets(const Inventory& inventory) {
  const auto with_targets = std::make_shared<Inventory>(inventory);
  for (const auto& [name, rule] : receiverRules()) with_targets->leader_alerts.push_back(rule);
  return with_targets;
}

void Receivers::fail(const std::string& name, const std::string& how, Millis span) {
  Receiver& receiver = receivers_[name];
  receiver.failure = how;
  receiver.fails_until = cluster_.world.now + span;
  if (how == "restart" && name == "alertmanager") receiver.open.clear();
}

std::string Receivers::leaderRecord() const { return cluster_.world.read("leader").value.text; }

// The person on call acknowledges every key, so only a trigger under a key that is not open
// notifies. A new leader may repeat what the last one has not stored.
void Receivers::notifyPerson(Receiver& pager, const std::string& key, const Json& trigger,
                             bool is_answered) {
  const std::string text = dumpJson(trigger);
  Notification& last = pager.notifications[key];
  if (pager.open[key] == WallTime::max()) {
    if (last.severity != "critical" && text.contains("has become critical"))
      cluster_.reportOnce("pagerduty", "this rise in severity notifies nobody: " + text);
    return;
  }
  const Json& payload = trigger.at("payload");
  const Notification now{
      cluster_.mutant.pages_as_warnings ? "warning" : payload.value("severity", ""),
      payload.value("component", ""), is_answered ? leaderRecord() : ""};
  if (is_answered && last.leader == now.leader && !key.starts_with("quorum-lost") &&
      !cluster_.registry_was_restored)
    cluster_.reportOnce("pagerduty", "this alert notifies a second time: " + text);
  last = now;
}

void Receivers::accept(const std::string& name, const Json& message, bool is_answered) {
  Receiver& receiver = receivers_[name];
  const auto set = [&](const std::string& id, bool is_open) {
    receiver.open[id] = is_open ? WallTime::max() : WallTime::min();
  };
  if (name == "pagerduty") {
    const std::string key = message.at("dedup_key");
    const std::string id = key.substr(key.find('/') + 1);
    const bool is_trigger = message.at("event_action") == "trigger";
    if (is_trigger) notifyPerson(receiver, id, message, is_answered);
    return set(id, is_trigger);
  }
  if (name == "alertmanager") {
    for (const Json& alert : message)
      receiver.open[fmt::format("{} {}", alert.at("labels").at("id").get<std::string>(),
                                alert.at("labels").at("severity").get<std::string>())] =
          parseTime(alert.at("endsAt").get<std::string>()).value();
    return;
  }
  for (const Json& alert : message.at("alerts")) {
    const std::string id = alert.at("id");
    set(id, alert.at("status") == "firing");
    // A leader may die before it has stored an answer. An alert can turn critical several times.
    const std::string read = is_answered ? dumpJson(alert) + leaderRecord() : "";
    if (std::exchange(receiver.last_read[id], read) == read && is_answered &&
        !read.contains("has become critical"))
      cluster_.reportOnce("chat", "it has got this again: " + dumpJson(alert));
  }
}

serve::AlertDelivery Receivers::receive(const LeaderAlert& rule,
                                        const std::vector<serve::Alert>& alerts) {
  using Refusal = serve::AlertDelivery::Fault;
  const std::string name = std::ranges::find_if(receiverRules(), [&](const auto& one) {
                             return serve::targetKey(one.second) == serve::targetKey(rule);
                           })->first;
  Receiver& receiver = receivers_[name];
  const Millis now = cluster_.world.now;
  const std::string failure = now < receiver.fails_until ? receiver.failure : "";
  const serve::WebhookPost post =
      serve::webhookPost(renderWebhook(std::get<WebhookTarget>(rule.target), {}).value(), "sim",
                         alerts, cluster_.world.wall());
  cluster_.log(fmt::format("{} gets {} {}", name, post.body, failure));
  // Each master sends the alert of a lost quorum by itself.
  const bool is_of_leader =
      !alerts.front().id.starts_with("quorum-lost") && alerts.front().event != "undelivered";
  if (is_of_leader && now < receiver.wants_pause_until && receiver.paused_leader == leaderRecord())
    cluster_.reportOnce(name, "its Retry-After was not heeded");
  if (failure.empty() || failure == "mute") accept(name, Json::parse(post.body), failure.empty());
  if (failure == "busy" && is_of_leader) {
    receiver.wants_pause_until = now + kReceiverAsksForPause;
    receiver.paused_leader = leaderRecord();
  }
  cluster_.fibers.wait(kReceiverAnswersAfter);
  if (failure.empty() || cluster_.mutant.ignores_refused_alerts) return {.count = post.count};
  return {.sent = cctl::fail(Code::kFailed, "{}", failure),
          .count = post.count,
          .fault = failure == "broken"    ? Refusal::kFailed
                   : failure == "invalid" ? Refusal::kRejected
                                          : Refusal::kUnavailable,
          .retry_after = failure == "busy" ? kReceiverAsksForPause : Millis(0)};
}

Violations Receivers::findDisagreement() const {
  const Json state = Json::parse(cluster_.world.read("alerts").value.text);
  Violations found;
  for (const auto& [name, rule] : receiverRules()) {
    std::set<std::string> wanted;
    for (const Json& open : state.at("open")) {
      const auto notified = open.value("notified", std::set<std::string>());
      std::string id = open.at("alert").at("id");
      if (name == "alertmanager") id += open.value("critical", false) ? " critical" : " warning";
      if (const int rises = open.at("alert").value("rises", 0); name == "pagerduty" && rises > 0)
        id += fmt::format("#{}", rises);
      if (name != "chat" && isBesideCriticalAlert(open, state.at("open"), serve::targetKey(rule)))
        continue;
      if (notified.contains(serve::targetKey(rule))) wanted.insert(id);
    }
    std::set<std::string> held;
    if (receivers_.contains(name))
      for (const auto& [id, until] : receivers_.at(name).open)
        // Only the master that has reported a lost quorum can end that alert, except in PagerDuty.
        if (until > cluster_.world.wall() && !isOfOneTimeEvent(id) &&
            !(name != "pagerduty" && id.starts_with("quorum-lost") &&
              cluster_.wasLogged("EVENT restart-master")))
          held.insert(id);
    std::erase_if(wanted, isOfOneTimeEvent);
    if (held != wanted)
      found.push_back(fmt::format("receiver: {} has [{}], and the leader [{}]", name,
                                  fmt::join(held, ", "), fmt::join(wanted, ", ")));
  }
  return found;
}

// Asks the hosts, not the leader. The page of a lost host stands for the services on it.
Violations Receivers::findSilentOutages() const {
  const World& world = cluster_.world;
  const auto has_paged = [&](const std::string& service) {
    const auto pager = receivers_.find("pagerduty");
    return pager != receivers_.end() &&
           std::ranges::any_of(pager->second.notifications, [&](const auto& one) {
             return pager->second.open.at(one.first) == WallTime::max() &&
                    one.second.severity == "critical" && one.second.service == service;
           });
  };
  Violations found;
  for (const std::string& service : world.keysBelow("desired/")) {
    const ops::Desired desired = world.desired(service);
    const bool should_run = !desired.spec_digest.empty() && desired.held.empty();
    const auto is_on = [&](const auto& placed) { return world.hosts.at(placed.second).powered; };
    const bool runs = std::ranges::any_of(world.running(service), [&](const std::string& process) {
      return world.hosts.at(process.substr(0, process.find(' '))).powered;
    });
    if (should_run && !desired.placement.empty() && !runs && !has_paged(service) &&
        (std::ranges::any_of(desired.placement, is_on) || !has_paged("")))
      found.push_back(fmt::format("pagerduty: nothing of {} runs, and nobody was paged", service));
  }
  return found;
}

Violations Receivers::checkAgreement() {
  for (auto& [name, receiver] : receivers_) receiver.fails_until = Millis(0);
  const auto is_failing = [&] {
    return Json::parse(cluster_.world.read("alerts").value.text).contains("failing");
  };
  for (const Millis end = cluster_.world.now + kReceiversAgreeWithin;
       cluster_.world.now < end &&
       (is_failing() || !findDisagreement().empty() || !findSilentOutages().empty());)
    cluster_.fibers.wait(Millis(1'000));
  if (is_failing()) return {"receiver: it answers, and still counts as failing"};
  // A restored registry lacks the alerts that were sent since its backup.
  if (cluster_.registry_was_restored) return {};
  Violations found = findDisagreement();
  found.append_range(findSilentOutages());
  return found;
}

}  // namespace cctl::opsim
