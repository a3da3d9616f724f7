#include "serve/alerts/alert.h"

#include "base/stored_format.h"
#include "protocol/codec.h"

namespace cctl::serve {

template <typename T, typename Struct>
concept Either = std::same_as<std::remove_const_t<T>, Struct>;

struct StoredAlerts {
  int format = 1;
  AlertState state{};
};
struct StoredSilences {
  int format = 1;
  std::vector<Silence> silences{};
};

void describe(auto& field, Either<Alert> auto& alert) {
  field("id", alert.id);
  field("event", alert.event);
  field.maybe("host", alert.host);
  field.maybe("service", alert.service);
  field("text", alert.text);
  field("at", alert.at);
  field.maybe("resolved", alert.resolved);
  field.maybe("lines", alert.lines);
}

void describe(auto& field, Either<OpenAlert> auto& open) {
  field("alert", open.alert);
  field.maybe("variant", open.variant);
  field.maybe("notified", open.notified);
  field.maybe("instances", open.instances);
  field.maybe("incident", open.incident);
  field.maybe("stable_after", open.stable_after);
  field.maybe("ended", open.ended);
  field.maybe("critical", open.critical);
}

void describe(auto& field, Either<PendingAlert> auto& pending) {
  field("alert", pending.alert);
  field("targets", pending.targets);
}

void describe(auto& field, Either<FailingTarget> auto& target) {
  field("name", target.name);
  field("error", target.error);
  field("since", target.since);
  field.maybe("dropped", target.dropped);
}

void describe(auto& field, Either<StoredAlerts> auto& stored) {
  field("format", stored.format);
  field("floor", stored.state.floor);
  field("seen", stored.state.seen);
  field("open", stored.state.open);
  field("outbox", stored.state.outbox);
  field.maybe("failing", stored.state.failing);
}

void describe(auto& field, Either<Silence> auto& silence) {
  field("id", silence.id);
  field("event", silence.event);
  field("host", silence.host);
  field("service", silence.service);
  field("until", silence.until);
  field("by", silence.by);
  field("reason", silence.reason);
}

void describe(auto& field, Either<StoredSilences> auto& stored) {
  field("format", stored.format);
  field("silences", stored.silences);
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

}  // namespace

Result<AlertState> readAlertState(registry::Registers& registers, WallTime now) {
  CCTL_TRY(const protocol::RegisterValue value, registers.read(kAlertsKey));
  if (value.value.isNull()) return AlertState{now};
  CCTL_TRY(StoredAlerts stored, decodeStored<StoredAlerts>(value, kAlertsKey));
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

Result<void> writeAlertState(registry::Registers& registers, AlertState state) {
  StoredAlerts stored;
  stored.state = std::move(state);
  std::string text = protocol::encodeFields(stored);
  auto& outbox = stored.state.outbox;
  auto& open = stored.state.open;
  if (text.size() > kMostStateBytes) {
    for (PendingAlert& pending : outbox) pending.alert.lines.clear();
    for (auto& [key, one] : open) one.alert.lines.clear();
    text = protocol::encodeFields(stored);
  }
  while (text.size() > kMostStateBytes && !(outbox.empty() && open.empty())) {
    if (outbox.empty())
      open.erase(std::next(open.begin(), std::ssize(open) / 2), open.end());
    else
      outbox.resize(outbox.size() / 2);
    text = protocol::encodeFields(stored);
  }
  CCTL_CHECK(registry::update(registers, kAlertsKey,
                              [&](const auto&) -> Result<JsonText> { return JsonText{text}; }));
  return {};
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
