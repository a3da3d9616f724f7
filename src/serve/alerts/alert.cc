#include "serve/alerts/alert.h"

#include <algorithm>

#include "base/stored_format.h"
#include "model/core/utf8.h"
#include "protocol/define.h"
#include "serve/alerts/deliveries.h"

namespace cctl::serve {

struct StoredAlerts {
  int format = 1;
  AlertState state{};
  bool records_acceptance = false;  // since 0.11.0
};
struct StoredSilences {
  int format = 1;
  std::vector<Silence> silences{};
};

CCTL_DESCRIBE(Alert) {
  v("id", m.id);
  v("event", m.event);
  v.maybe("host", m.host);
  v.maybe("service", m.service);
  v("text", m.text);
  v("at", m.at);
  v.maybe("resolved", m.resolved);
  v.maybe("lines", m.lines);
  v.maybe("critical", m.critical);
  v.maybe("had_other_severity", m.had_other_severity);
  v.maybe("rises", m.rises);
}

CCTL_DESCRIBE(OpenAlert) {
  v("alert", m.alert);
  v.maybe("variant", m.variant);
  v.maybe("notified", m.notified);
  v.maybe("instances", m.instances);
  v.maybe("incident", m.incident);
  v.maybe("stable_after", m.stable_after);
  v.maybe("ended", m.ended);
  v.maybe("critical", m.alert.critical);  // where leaders up to 0.10.0 have it
  v.maybe("message", m.message);
  v.maybe("accepted", m.accepted);
  v.maybe("has_unanswered", m.news.has_unanswered);
  v.maybe("failover_has_failed", m.news.failover_has_failed);
}

CCTL_DESCRIBE(PendingAlert) {
  v("alert", m.alert);
  v("targets", m.targets);
  v.maybe("holders", m.holders);
  v.maybe("not_before", m.not_before);
  v.maybe("dropped", m.dropped);
}

CCTL_DESCRIBE(FailingTarget) {
  v("name", m.name);
  v("error", m.error);
  v("since", m.since);
  v.maybe("dropped", m.dropped);
}

CCTL_DESCRIBE(StoredAlerts) {
  v("format", m.format);
  v("floor", m.state.floor);
  v("seen", m.state.seen);
  v("open", m.state.open);
  v("outbox", m.state.outbox);
  v.maybe("failing", m.state.failing);
  v.maybe("records_acceptance", m.records_acceptance);
}

CCTL_DESCRIBE(Silence) {
  v("id", m.id);
  v("event", m.event);
  v("host", m.host);
  v("service", m.service);
  v("until", m.until);
  v("by", m.by);
  v("reason", m.reason);
}

CCTL_DESCRIBE(StoredSilences) {
  v("format", m.format);
  v("silences", m.silences);
}

namespace {

constexpr char kAlertsKey[] = "alerts";
constexpr char kSilencesKey[] = "silences";
constexpr size_t kMostStateBytes = 250'000;

template <typename Stored>
Result<Stored> decodeStored(const protocol::RegisterValue& value, const std::string& key) {
  if (value.value.isNull()) return Stored{};
  CCTL_TRY(const Json json, parseJson(value.value.text));
  CCTL_CHECK(refuseNewerFormat(json, Stored{}.format, "register " + key));
  auto stored = protocol::decodeFields<Stored>(json);
  if (!stored) return fail(stored.error().context("register " + key));
  return stored;
}

Result<std::vector<Silence>> liveSilences(const protocol::RegisterValue& value, WallTime now) {
  CCTL_TRY(StoredSilences stored, decodeStored<StoredSilences>(value, kSilencesKey));
  std::erase_if(stored.silences, [now](const Silence& one) { return one.until <= now; });
  return std::move(stored.silences);
}

// For the state of a leader up to 0.10.0. What has left its outbox was accepted, unless the target
// has lost alerts.
void inferAcceptance(AlertState& state) {
  for (auto& [key, open] : state.open)
    for (const std::string& target : open.notified)
      if (!state.failing.contains(target) || state.failing.at(target).dropped == 0)
        open.accepted[target] = open.alert.critical;
  for (PendingAlert& pending : state.outbox)
    if (pending.alert.resolved) pending.holders = pending.targets;
  withdrawAcceptanceOfPending(state);
}

// A leader of 0.11.0 stored a host's news as words behind its state: "down, failover failed".
void splitOldVariants(AlertState& state) {
  for (auto& [key, open] : state.open) {
    open.news.has_unanswered |= open.variant.contains(", unanswered");
    open.news.failover_has_failed |= open.variant.ends_with(", failover failed");
    open.variant = open.variant.substr(0, open.variant.find(','));
  }
}

void dropLongTexts(AlertState& state) {
  withdrawAcceptanceOfPending(state);
  std::erase_if(state.outbox, [](const PendingAlert& one) {
    return !one.alert.resolved && one.alert.event != kUndeliveredEvent;
  });
  for (PendingAlert& pending : state.outbox) pending.alert.text = printable(pending.alert.text);
  for (auto& [key, open] : state.open) {
    open.alert.text = printable(open.alert.text);
    open.message.clear();
  }
}

std::string encodeToFit(StoredAlerts stored) {
  AlertState& state = stored.state;
  std::string text;
  const auto fits = [&] {
    text = protocol::encodeFields(stored);
    return text.size() <= kMostStateBytes;
  };
  if (fits()) return text;
  for (PendingAlert& pending : state.outbox) pending.alert.lines.clear();
  for (auto& [key, open] : state.open) open.alert.lines.clear();
  for (size_t most = state.outbox.size(); !fits() && most > 0;) limitPastEvents(state, most /= 2);
  if (text.size() > kMostStateBytes) dropLongTexts(state);
  while (!fits() && !(state.open.empty() && state.outbox.empty())) {
    state.open.erase(std::next(state.open.begin(), std::ssize(state.open) * 3 / 4),
                     state.open.end());
    state.outbox.resize(state.outbox.size() * 3 / 4);
  }
  return text;
}

}  // namespace

std::string_view Alert::severity() const {
  if (critical) return "critical";
  return event == "deploy" || event == "heartbeat" ? "info" : "warning";
}

bool Alert::isOneTimeEvent() const {
  constexpr std::string_view kEvents[] = {"crash",         "refused", "failover",       "deploy",
                                          "deploy-failed", "test",    kUndeliveredEvent};
  return std::ranges::count(kEvents, event) > 0;
}

Alert OpenAlert::lastMessage() const {
  Alert last = alert;
  if (!message.empty()) last.text = message;
  return last;
}

Result<AlertState> readAlertState(registry::Registers& registers, WallTime now,
                                  uint64_t* revision) {
  CCTL_TRY(const protocol::RegisterValue value, registers.read(kAlertsKey));
  if (revision != nullptr) *revision = value.revision;
  if (value.value.isNull()) return AlertState{now};
  CCTL_TRY(StoredAlerts stored, decodeStored<StoredAlerts>(value, kAlertsKey));
  if (!stored.records_acceptance) inferAcceptance(stored.state);
  splitOldVariants(stored.state);
  return std::move(stored.state);
}

std::vector<AlertView> openAlertsOf(const AlertState& state) {
  std::vector<AlertView> open;
  for (const auto& [key, one] : state.open)
    open.push_back({key, one.alert.event, one.alert.host, one.alert.service, one.alert.text,
                    one.alert.at, one.ended.has_value()});
  for (const auto& [key, target] : state.failing)
    open.push_back(
        {key, kUndeliveredEvent, "", "",
         fmt::format("the leader cannot send alerts by {}: {}", target.name, target.error),
         target.since});
  return open;
}

Result<protocol::RegisterWriteReply> writeAlertState(registry::Registers& registers,
                                                     AlertState state, uint64_t revision) {
  return registers.write(
      kAlertsKey, revision,
      JsonText{encodeToFit({.state = std::move(state), .records_acceptance = true})});
}

bool Silence::covers(const Alert& alert, WallTime now) const {
  const auto matches = [](const std::string& wanted, const std::string& actual) {
    return wanted.empty() || wanted == actual;
  };
  return now < until && matches(event, alert.event) && matches(host, alert.host) &&
         matches(service, alert.service);
}

Json silenceJson(const Silence& silence) { return Json::parse(protocol::encodeFields(silence)); }

Result<std::vector<Silence>> readSilences(registry::Registers& registers, WallTime now) {
  CCTL_TRY(const protocol::RegisterValue value, registers.read(kSilencesKey));
  return liveSilences(value, now);
}

Result<void> updateSilences(registry::Registers& registers, WallTime now,
                            const std::function<Result<void>(std::vector<Silence>&)>& change) {
  const auto next = [&](const protocol::RegisterValue& value) -> Result<JsonText> {
    StoredSilences stored;
    CCTL_TRY(stored.silences, liveSilences(value, now));
    CCTL_CHECK(change(stored.silences));
    return JsonText{protocol::encodeFields(stored)};
  };
  CCTL_CHECK(registry::update(registers, kSilencesKey, next));
  return {};
}

}  // namespace cctl::serve
