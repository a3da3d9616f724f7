#include "serve/alerts/deliveries.h"

#include <algorithm>
#include <map>

#include "base/text.h"
#include "serve/alerts/incidents.h"

namespace cctl::serve {
namespace {

constexpr Millis kKeepPastEventsFor = std::chrono::minutes(10);
// A target may have accepted an alert although its answer was lost, so the end is kept for longer.
constexpr Millis kKeepUnneededEndsFor = std::chrono::hours(24);

bool listsTarget(const std::vector<std::string>& targets, const std::string& target) {
  return std::ranges::count(targets, target) > 0;
}

std::map<std::string, OpenAlert*> openById(AlertState& state) {
  std::map<std::string, OpenAlert*> by_id;
  for (auto& [key, open] : state.open) by_id[open.alert.id] = &open;
  return by_id;
}

void removeFinishedMessages(AlertState& state) {
  std::erase_if(state.outbox, [](const PendingAlert& one) { return one.targets.empty(); });
}

// The positions of the target's past events in the outbox, in ascending order.
std::vector<size_t> findPastEvents(const AlertState& state, const std::string& target) {
  std::set<std::string_view> awaiting_newest;
  for (const auto& [key, open] : state.open) awaiting_newest.insert(open.alert.id);
  std::vector<size_t> past;
  for (size_t i = state.outbox.size(); i-- > 0;) {
    const PendingAlert& one = state.outbox[i];
    if (!listsTarget(one.targets, target)) continue;
    const bool is_current = one.alert.resolved ? listsTarget(one.holders, target)
                                               : one.alert.event == kUndeliveredEvent ||
                                                     awaiting_newest.erase(one.alert.id) > 0;
    if (!is_current) past.push_back(i);
  }
  std::ranges::reverse(past);
  return past;
}

// One notice counts all drops until the target accepts it.
void queueDropNotice(AlertState& state, const std::string& target, size_t count, WallTime since) {
  auto notice = std::ranges::find_if(state.outbox, [&](const PendingAlert& one) {
    return one.dropped > 0 && listsTarget(one.targets, target);
  });
  if (notice == state.outbox.end()) {
    const std::string id =
        fmt::format("{}/{}@{}", kUndeliveredEvent, target, since.time_since_epoch().count());
    notice = state.outbox.insert(
        notice,
        {.alert = {.id = id, .event = kUndeliveredEvent, .at = since}, .targets = {target}});
  }
  notice->dropped += static_cast<int>(count);
  notice->alert.text = fmt::format("{} could not be sent here since {}; see 'clusterctl status'",
                                   counted(static_cast<size_t>(notice->dropped), "alert"),
                                   formatTime(notice->alert.at));
}

size_t dropMessagesAt(AlertState& state, const std::string& target,
                      const std::vector<size_t>& positions) {
  if (positions.empty()) return 0;
  const WallTime since = state.outbox[positions.front()].alert.at;
  for (const size_t position : positions) std::erase(state.outbox[position].targets, target);
  removeFinishedMessages(state);
  queueDropNotice(state, target, positions.size(), since);
  return positions.size();
}

PendingAlert endOfAlert(Alert alert, const std::string& target, WallTime at) {
  alert.resolved = true;
  alert.at = at;
  alert.lines.clear();
  return {.alert = std::move(alert), .targets = {target}, .holders = {target}};
}

// The warning incidents of the services whose critical alert the target has accepted, each with the
// start of that alert.
std::map<std::string, WallTime> findSupersededIncidents(const AlertState& state,
                                                        const std::string& target) {
  std::map<std::string, WallTime> incidents;
  for (const auto& [key, open] : state.open)
    if (open.alert.critical && open.accepted.contains(target) &&
        (open.incident == servingIncident(open.alert.service, ServingLevel::kCritical) ||
         open.incident == servingIncident(open.alert.service, ServingLevel::kDown)))
      incidents.emplace(servingIncident(open.alert.service, ServingLevel::kWarning), open.alert.at);
  return incidents;
}

const std::string& serviceOrHostOf(const Alert& alert) {
  return alert.service.empty() ? alert.host : alert.service;
}

}  // namespace

void queueDifferences(AlertState& state, const std::string& target, WebhookKind kind) {
  std::set<std::string> waiting;
  for (const PendingAlert& one : state.outbox)
    if (listsTarget(one.targets, target)) waiting.insert(one.alert.id);
  const std::map<std::string, WallTime> superseded = findSupersededIncidents(state, target);
  for (auto& [key, open] : state.open) {
    if (!listsTarget(open.notified, target) || waiting.contains(open.alert.id)) continue;
    if (isPager(kind) && !open.alert.critical && superseded.contains(open.incident)) {
      if (open.accepted.erase(target) > 0)
        state.outbox.push_back(
            endOfAlert(open.alert, target, std::max(open.alert.at, superseded.at(open.incident))));
      continue;
    }
    const auto accepted = open.accepted.find(target);
    // PagerDuty cannot lower the severity of an open alert.
    const bool follows_severity =
        kind == WebhookKind::kAlertmanager || (isPager(kind) && open.alert.critical);
    if (accepted == open.accepted.end() ||
        (follows_severity && accepted->second != open.alert.critical))
      state.outbox.push_back({.alert = open.lastMessage(), .targets = {target}});
  }
}

std::vector<Alert> waitingFor(const AlertState& state, const std::string& target, size_t backlog,
                              WallTime now) {
  const std::vector<size_t> past = findPastEvents(state, target);
  std::set<std::string> current;  // by ID, so that the messages of one alert keep their order
  std::set<std::string> subjects;
  std::vector<Alert> waiting;
  for (size_t i = 0; i < state.outbox.size(); ++i) {
    const PendingAlert& one = state.outbox[i];
    if (!listsTarget(one.targets, target) || one.not_before > now) continue;
    waiting.push_back(one.alert);
    if (std::ranges::binary_search(past, i)) continue;
    current.insert(one.alert.id);
    subjects.insert(serviceOrHostOf(one.alert));
  }
  if (waiting.size() > backlog)
    std::stable_partition(waiting.begin(), waiting.end(), [&](const Alert& one) {
      return current.contains(one.id) ||
             (!one.isOneTimeEvent() && subjects.contains(serviceOrHostOf(one)));
    });
  return waiting;
}

std::vector<Alert> acceptedBy(const AlertState& state, const std::string& target) {
  std::vector<Alert> alerts;
  for (const auto& [key, open] : state.open) {
    const auto accepted = open.accepted.find(target);
    if (accepted == open.accepted.end() || accepted->second != open.alert.critical) continue;
    alerts.push_back(open.lastMessage());
    alerts.back().had_other_severity = false;  // that one has been ended
  }
  return alerts;
}

void noteAccepted(AlertState& state, const std::string& target, WebhookKind kind,
                  const std::vector<Alert>& alerts, WallTime now) {
  const std::map<std::string, OpenAlert*> open = openById(state);
  for (const Alert& alert : alerts) {
    const auto sent = std::ranges::find_if(state.outbox, [&](const PendingAlert& one) {
      return one.alert == alert && listsTarget(one.targets, target);
    });
    if (sent != state.outbox.end()) std::erase(sent->targets, target);
    if (alert.resolved) continue;
    if (open.contains(alert.id)) open.at(alert.id)->accepted[target] = alert.critical;
    for (PendingAlert& end : state.outbox)
      if (end.alert.resolved && end.alert.id == alert.id && !listsTarget(end.holders, target))
        end.holders.push_back(target);
    if (kind == WebhookKind::kPagerDuty && alert.isOneTimeEvent()) {
      state.outbox.push_back(endOfAlert(alert, target, now + kEventLasts));
      state.outbox.back().not_before = now + kEventLasts;
    }
  }
  removeFinishedMessages(state);
}

size_t dropExpired(AlertState& state, const std::string& target, WallTime now) {
  const auto failing = state.failing.find(target);
  if (failing == state.failing.end() || now - failing->second.since < kKeepPastEventsFor) return 0;
  std::vector<size_t> past = findPastEvents(state, target);
  std::erase_if(past, [&](size_t position) {
    const Alert& one = state.outbox[position].alert;
    return now - one.at < (one.resolved ? kKeepUnneededEndsFor : kKeepPastEventsFor);
  });
  return dropMessagesAt(state, target, past);
}

size_t limitPastEvents(AlertState& state, size_t most) {
  if (state.outbox.size() <= most) return 0;
  std::set<std::string> targets;
  for (const PendingAlert& one : state.outbox)
    targets.insert(one.targets.begin(), one.targets.end());
  size_t dropped = 0;
  for (const std::string& target : targets) {
    std::vector<size_t> past = findPastEvents(state, target);
    past.resize(past.size() - std::min(past.size(), most));
    dropped += dropMessagesAt(state, target, past);
  }
  return dropped;
}

void withdrawAcceptanceOfPending(AlertState& state) {
  const std::map<std::string, OpenAlert*> open = openById(state);
  for (const PendingAlert& pending : state.outbox)
    if (const auto found = open.find(pending.alert.id); found != open.end())
      for (const std::string& target : pending.targets) found->second->accepted.erase(target);
}

void forgetOtherTargets(AlertState& state, const std::set<std::string>& known) {
  for (PendingAlert& pending : state.outbox)
    std::erase_if(pending.targets, [&](const std::string& key) { return !known.contains(key); });
  removeFinishedMessages(state);
  std::erase_if(state.failing, [&](const auto& one) { return !known.contains(one.first); });
}

}  // namespace cctl::serve
