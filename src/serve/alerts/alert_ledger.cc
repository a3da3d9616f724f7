#include "serve/alerts/alert_ledger.h"

#include <algorithm>

#include "base/text.h"
#include "serve/alerts/alert_lines.h"
#include "serve/alerts/alert_targets.h"
#include "serve/alerts/incidents.h"

namespace cctl::serve {
namespace {

constexpr Millis kQuorumLostAfter{3'000};
constexpr Millis kFirstQuorumWithin{15'000};  // after a master's start
constexpr Millis kProblemAlertAfter{10'000};
constexpr Millis kPageEventAfter{30'000};
constexpr Millis kStaysCriticalFor{60'000};
constexpr Millis kCrashIsNewsFor = 2 * kProblemAlertAfter;
constexpr Millis kRefreshTextsEvery{10'000};
constexpr size_t kLongestAlertText = 1'000;

bool isUndecided(const HostView& host) {
  return host.state == HostState::kConnecting || host.state == HostState::kSuspect;
}

std::string stampedId(const std::string& key, WallTime at) {
  return fmt::format("{}@{}", key, at.time_since_epoch().count());
}

// Empty if the instance is placed nowhere.
std::string placeOf(const ClusterSnapshot& cluster, const InstanceId& id) {
  const auto service = cluster.services.find(id.service);
  if (service == cluster.services.end()) return {};
  const auto placed = service->second->desired.placement.find(id.index);
  return placed == service->second->desired.placement.end() ? "" : placed->second;
}

bool isStillFailing(const ClusterSnapshot& cluster, const HostName& name, const InstanceId& id) {
  const auto host = cluster.hosts.find(name);
  if (host == cluster.hosts.end()) return false;
  if (host->second->state != HostState::kUp) return placeOf(cluster, id) == name.str();
  bool is_there = false;
  for (const protocol::InstanceStatus& status : host->second->instances) {
    if (status.service != id.service.str() || status.index != id.index) continue;
    if (status.state == protocol::InstanceState::kReady) return status.crash_loop;
    is_there |= status.current && status.state != protocol::InstanceState::kStopped;
  }
  return is_there;
}

std::vector<std::string> movableInstances(const ClusterSnapshot& cluster, const std::string& host) {
  std::vector<std::string> movable;
  for (const auto& [name, service] : cluster.services)
    if (const Manifest* manifest = cluster.manifestOf(name);
        manifest != nullptr && manifest->failover)
      for (const auto& [index, placed] : service->desired.placement)
        if (placed == host) movable.push_back(InstanceId{name, index}.text());
  return movable;
}

bool awaitsFailover(const ClusterSnapshot& cluster, const ClusterProblem& of_host) {
  return std::ranges::any_of(of_host.services, [&](const std::string& service) {
    const Manifest* manifest = cluster.manifestOf(ServiceName(service));
    return manifest != nullptr && manifest->failover;
  });
}

// nullopt before the first sample.
std::optional<double> percentUsed(const HostFigures& figures, LeaderEvent event) {
  const auto share = [](uint64_t used, uint64_t total) {
    return 100.0 * static_cast<double>(used) / static_cast<double>(std::max<uint64_t>(total, 1));
  };
  if (figures.memory_total == 0) return std::nullopt;
  if (event == LeaderEvent::kDisk) return share(figures.disk_used, figures.disk_total);
  if (event == LeaderEvent::kMemory) return share(figures.memory_used, figures.memory_total);
  return 100 * figures.cpu;
}

// An alert that returns within this time is flapping. That of a service is short, so that an
// operator soon learns that a repair has worked.
Millis flapTimeOf(const OpenAlert& open) {
  if (open.alert.event == "host-down" || open.alert.event == "quorum-at-risk")
    return std::chrono::minutes(5);
  return open.alert.event == "problem" ? std::chrono::minutes(1) : Millis(0);
}

const std::string& flapKeyOf(const std::string& key, const OpenAlert& open) {
  return open.alert.event == "problem" ? open.incident : key;
}

bool isSilenced(const AlertInput& input, const Alert& alert) {
  return std::ranges::any_of(
      input.silences, [&](const Silence& silence) { return silence.covers(alert, input.now); });
}

// Null if the catalogue does not list the instance, as between two of its crashes.
const ClusterProblem* problemOfInstance(const AlertInput& input, const std::string& host,
                                        const std::string& instance) {
  const auto found = std::ranges::find_if(input.problems, [&](const ClusterProblem& one) {
    return one.isAboutServing() && one.host == host &&
           Target{ServiceName(one.service), one.index}.text() == instance;
  });
  return found == input.problems.end() ? nullptr : &*found;
}

NextStep firstStepForInstance(const AlertInput& input, const std::string& host,
                              const std::string& instance) {
  const ClusterProblem* problem = problemOfInstance(input, host, instance);
  return problem != nullptr ? problem->next.front() : stepOf(Remedy::kReadLogs, instance);
}

// A long text is shortened, so that the remedies still fit.
std::string withRemedyLines(const std::string& text, const ops::Remedies& remedies) {
  std::string lines;
  for (const std::string& line : ops::remedyLines(remedies)) lines += "\n  " + line;
  return text.substr(0, kLongestAlertText - std::min(lines.size(), kLongestAlertText / 2)) + lines;
}

}  // namespace

void AlertLedger::update(const AlertInput& input) {
  held_.clear();
  if (std::chrono::abs(input.now - texts_refreshed_) >= kRefreshTextsEvery)
    texts_refreshed_ = input.now;
  const size_t first_new = state.outbox.size();
  for (const ClusterEvent& event : input.events) takeEvent(input, event);
  followCrashes(input);
  followInstances(input);
  followHosts(input);
  for (const auto& [name, host] : input.cluster.hosts) followThresholds(input, *host);
  followMembers(input);
  followProblems(input);
  completeSeverities(first_new);
  resolveEnded(input);
  while (state.seen.size() > kMostSeen) {
    const auto oldest =
        std::min_element(state.seen.begin(), state.seen.end(),
                         [](const auto& a, const auto& b) { return a.second < b.second; });
    state.floor = std::max(state.floor, std::min(oldest->second, input.now));
    state.seen.erase(oldest);
  }
}

void AlertLedger::takeEvent(const AlertInput& input, const ClusterEvent& event) {
  const bool is_failover = event.kind == "failover-failed";
  if ((!event.is_alert && !is_failover) || event.at <= state.floor) return;
  const LeaderEvent kind = is_failover
                               ? LeaderEvent::kFailover
                               : leaderEventFromName(event.kind).value_or(LeaderEvent::kCrash);
  const std::string instance = fmt::format("{}/{}", event.service, event.index);
  const std::string id =
      stampedId(fmt::format("{}/{}/{}", event.kind, event.host, instance), event.at);
  if (!state.seen.emplace(id, event.at).second) return;
  const std::string subject = event.index < 0 ? event.service
                              : kind == LeaderEvent::kFailover
                                  ? instance
                                  : fmt::format("{} on {}", instance, event.host);
  const std::string name(leaderEventName(kind));
  const std::vector<std::string> lines = linesToKeep(*input.cluster.inventory, event.last_lines);
  if (kind == LeaderEvent::kCrashLoop || kind == LeaderEvent::kUnhealthy)
    raise(input, fmt::format("{}/{}/{}", name, event.host, instance),
          {.event = kind,
           .host = event.host,
           .summary = fmt::format("{}: {}", subject, event.text),
           .instances = {instance},
           .service = event.service,
           .pages_after = std::nullopt,
           .next = {firstStepForInstance(input, event.host, instance)},
           .lines = lines});
  else
    send(input,
         {id, name, event.host, event.service, fmt::format("{}: {}", subject, event.text), event.at,
          /*resolved=*/false, lines},
         kind);
}

void AlertLedger::followCrashes(const AlertInput& input) {
  const auto before = std::exchange(last_crash_, {});
  for (const ClusterProblem& problem : input.problems) {
    if (problem.kind == ProblemKind::kServiceDown) last_down_[problem.service] = input.now;
    if (problem.kind != ProblemKind::kCrashing) continue;
    const auto known = before.find(problem.id());
    const bool is_same = known != before.end() && known->second.first == problem.count;
    last_crash_[problem.id()] = is_same ? known->second : std::pair(problem.count, input.now);
  }
  std::erase_if(last_down_,
                [&](const auto& one) { return input.now - one.second >= kStaysCriticalFor; });
}

// Crashes stay listed for minutes, and must not page again after the alert of their outage.
bool AlertLedger::hasStoppedCrashing(const AlertInput& input, const ClusterProblem& problem) const {
  return problem.kind == ProblemKind::kCrashing && !problem.instance_has_failed &&
         input.now - last_crash_.at(problem.id()).second > kCrashIsNewsFor;
}

void AlertLedger::followInstances(const AlertInput& input) {
  for (const auto& [key, open] : state.open) {
    if (open.alert.service.empty() || open.instances.empty()) continue;
    const Result<InstanceId> id = parseInstanceId(open.instances.front());
    const std::optional<LeaderEvent> event = leaderEventFromName(open.alert.event);
    held_.erase(key);
    if (id && event && isStillFailing(input.cluster, HostName(open.alert.host), *id))
      raise(input, key, conditionOfInstance(input, open, *event));
  }
}

bool AlertLedger::hasPaged(const std::string& incident) const {
  return std::ranges::any_of(state.open,
                             [&](const auto& one) { return one.second.incident == incident; });
}

bool AlertLedger::hasPaged(const std::string& service, ServingLevel at_least) const {
  return std::ranges::any_of(kServingLevels, [&](ServingLevel level) {
    return level >= at_least && hasPaged(servingIncident(service, level));
  });
}

// The alert of an instance pages for the incident of its service, unless another alert has.
AlertLedger::Condition AlertLedger::conditionOfInstance(const AlertInput& input,
                                                        const OpenAlert& open,
                                                        LeaderEvent event) const {
  const std::string& service = open.alert.service;
  const ServingLevel level = worstLevelOf(service, input.problems);
  const bool is_critical = level != ServingLevel::kWarning;
  Condition condition{
      .event = event,
      .summary = open.alert.text,
      .pages_after = std::nullopt,
      .next = {firstStepForInstance(input, open.alert.host, open.instances.front())}};
  const std::string incident = servingIncident(service, level);
  const Millis delay =
      is_critical || event == LeaderEvent::kCrashLoop ? Millis(0) : kPageEventAfter;
  const bool has_cause = std::ranges::any_of(input.problems, [&](const ClusterProblem& one) {
    return one.service == service && one.blames_dependency && !one.alert;
  });
  const ClusterProblem* own = problemOfInstance(input, open.alert.host, open.instances.front());
  // Once it has paged, it leaves the outage of its service to an alert of its own.
  const bool has_news =
      open.incident.empty() || (own != nullptr && own->critical && level != ServingLevel::kDown);
  const bool outage_is_over = open.incident == servingIncident(service, ServingLevel::kDown) &&
                              !last_down_.contains(service);
  if (has_news && !has_cause && !hasPaged(service, level) && input.now - open.alert.at >= delay &&
      !isSilenced(input, open.alert)) {
    condition.pages_after = Millis(0);
    condition.incident = incident;
  } else if (outage_is_over || (!open.incident.empty() && !is_critical && !open.alert.critical)) {
    condition.incident = incident;  // a lesser one again, which must not hide the next outage
  }
  const std::string& paged_for = condition.incident.empty() ? open.incident : condition.incident;
  condition.critical = is_critical && !paged_for.empty() &&
                       paged_for != servingIncident(service, ServingLevel::kWarning);
  return condition;
}

void AlertLedger::followHosts(const AlertInput& input) {
  for (const auto& [name, host] : input.cluster.hosts) {
    const auto open = state.open.find("host-down/" + name.str());
    if (open == state.open.end()) continue;
    reportFailovers(input, open->second);
    if (isUndecided(*host)) held_.insert(open->first);
  }
  for (const ClusterProblem& problem : input.problems) {
    if (problem.kind != ProblemKind::kHost || !problem.alert) continue;
    const std::string key = "host-down/" + problem.host;
    std::string detail = problem.host_cause.empty() ? "" : ": " + problem.host_cause;
    for (const std::string& note : problem.notes) detail += "\n  " + note;
    const bool lasts = state.open.contains(key) && !state.open.at(key).ended;
    const HostNews before = lasts ? state.open.at(key).news : HostNews();
    // The alert is corrected once when a promised failover fails, and once more when it completes.
    const HostNews news{problem.has_unanswered || before.has_unanswered,
                        problem.failover_has_failed ||
                            (before.failover_has_failed && awaitsFailover(input.cluster, problem))};
    raise(input, key,
          {.event = *problem.alert,
           .host = problem.host,
           .summary = problem.host_state.empty() ? about(problem.host, problem.text)
                                                 : problem.host + " " + problem.host_state,
           .detail = detail,
           .variant = std::string(hostStateName(*input.cluster.stateOf(problem.host))),
           .instances =
               lasts ? std::vector<std::string>() : movableInstances(input.cluster, problem.host),
           .pages_after = problem.takes_service_down ? Millis(0) : kPageEventAfter,
           .critical = problem.critical,
           .next = {problem.next.front()},
           .news = news});
  }
}

// Those of the event `problem`. One without `alert` keeps its incident open, but cannot open it.
ClusterProblems AlertLedger::alertingProblems(const AlertInput& input) const {
  ClusterProblems problems;
  for (const ClusterProblem& problem : input.problems) {
    if (!problem.isAboutServing()) {
      if (problem.alert == LeaderEvent::kProblem && problem.kind != ProblemKind::kAlert)
        problems.push_back(problem);
      continue;
    }
    problems.push_back(problem);
    const std::string instance = Target{ServiceName(problem.service), problem.index}.text();
    const auto has_own = [&](const char* event) {
      return held_.contains(fmt::format("{}/{}/{}", event, problem.host, instance));
    };
    if (has_own("crash-loop") || has_own("unhealthy") || hasStoppedCrashing(input, problem) ||
        isSilenced(input, {.event = "problem", .host = problem.host, .service = problem.service}))
      problems.back().alert.reset();
  }
  return problems;
}

void AlertLedger::raiseProblem(const AlertInput& input, const ClusterProblem& problem) {
  raise(input, problem.id(),
        {.event = LeaderEvent::kProblem,
         .host = problem.host,
         .summary = about(problem.subject(), problem.text),
         .service = problem.service,
         .incident = incidentOf(problem),
         .critical = problem.critical,
         .next = problem.next});
}

// An alert outlasts its own problem while its incident has others. Its text then describes one.
void AlertLedger::describeIncident(const std::string& key, const ClusterProblems& problems) {
  if (std::ranges::count(problems, key, &ClusterProblem::id) > 0) return;
  OpenAlert& open = state.open.at(key);
  const auto other = std::ranges::find(problems, open.incident, incidentOf);
  if (other != problems.end())
    open.message = withRemedyLines(about(other->subject(), other->text), other->next)
                       .substr(0, kLongestAlertText);
}

// The problems that have no event of their own wait a little, because many end by themselves.
void AlertLedger::followProblems(const AlertInput& input) {
  const std::map<std::string, WallTime> before = std::exchange(problem_since_, {});
  for (const ClusterProblem& problem : input.problems)
    if (problem.kind == ProblemKind::kBrake)
      raise(input, "brake",
            {.event = LeaderEvent::kBrake,
             .summary = "the brake is on",
             .detail = ": " + input.cluster.master.brake,
             .critical = true,
             .next = {problem.next.front()}});
  if (std::ranges::none_of(input.cluster.inventory->leader_alerts, [](const LeaderAlert& rule) {
        return rule.on.contains(LeaderEvent::kProblem);
      }))
    return;
  const ClusterProblems problems = alertingProblems(input);
  for (const ClusterProblem& problem : problems)
    if (state.open.contains(problem.id())) raiseProblem(input, problem);
  const auto incidents = findIncidents(problems);
  for (auto& [key, open] : state.open) {
    if (open.alert.event != "problem") continue;
    if (texts_refreshed_ == input.now) describeIncident(key, problems);
    if (incidents.contains(open.incident))
      open.ended.reset();
    else if (mayReturn(open.incident, problems))
      open.stable_after = flapTimeOf(open);
    if (incidents.contains(open.incident) || isOutOfSight(input.cluster, key, open.alert))
      held_.insert(key);
  }
  for (const auto& [name, problem] : incidents) {
    if (problem == nullptr || hasPaged(name)) continue;
    if (problem->isAboutServing()) {
      const auto outage = incidents.find(servingIncident(problem->service, ServingLevel::kDown));
      const bool outage_pages =
          outage != incidents.end() && outage->second != nullptr && outage->second != problem;
      if (outage_pages || hasPaged(problem->service, levelOf(*problem))) continue;
    }
    const WallTime since = problem_since_[name] =
        before.contains(name) ? before.at(name) : input.now;
    if (input.now - since >= kProblemAlertAfter) raiseProblem(input, *problem);
  }
}

// Derived from the placement, so that a successor reports a failover whose leader has died.
void AlertLedger::reportFailovers(const AlertInput& input, OpenAlert& outage) {
  std::erase_if(outage.instances, [&](const std::string& instance) {
    const Result<InstanceId> id = parseInstanceId(instance);
    const std::string to = id ? placeOf(input.cluster, *id) : "";
    const std::string& from = outage.alert.host;
    if (to == from) return false;
    if (!to.empty())
      send(input,
           {stampedId(fmt::format("failover/{}/{}", from, instance), outage.alert.at), "failover",
            from, id->service.str(),
            fmt::format("{} failed over from {} to {}", instance, from, to), input.now},
           LeaderEvent::kFailover);
    return true;
  });
}

void AlertLedger::followThresholds(const AlertInput& input, const HostView& host) {
  for (const LeaderAlert& rule : input.cluster.inventory->leader_alerts)
    for (const auto& [event, threshold] : rule.thresholds) {
      const std::optional<double> used = percentUsed(host.figures, event);
      const bool is_known = host.state == HostState::kUp && used;
      const bool is_above = is_known && *used > threshold.percent;
      if (is_known && !is_above && above_since_.empty()) continue;
      const std::string key = fmt::format("{}/{}/{}/{}", leaderEventName(event), host.name,
                                          threshold.percent, formatDuration(threshold.duration));
      if (!is_known || is_above) held_.insert(key);
      if (!is_above)
        above_since_.erase(key);
      else if (input.now - above_since_.try_emplace(key, input.now).first->second >=
               threshold.duration)
        raise(input, key,
              {event,
               host.name.str(),
               fmt::format("{} use on {} is above {}%", leaderEventName(event), host.name,
                           threshold.percent),
               fmt::format(": {:.0f}%", *used),
               "",
               {},
               "",
               &threshold});
    }
}

// The loss of drained hosts alone pages nobody.
void AlertLedger::followMembers(const AlertInput& input) {
  const std::vector<HostName>& members = input.cluster.master.registry_members;
  for (const HostName& member : members)
    if (const auto host = input.cluster.hosts.find(member);
        host != input.cluster.hosts.end() && isUndecided(*host->second))
      held_.insert("quorum-at-risk");
  std::vector<std::string> lost;
  bool is_unexpected = false;
  for (const ClusterProblem& problem : input.problems) {
    if (!problem.loses_member || input.cluster.stateOf(problem.host) == HostState::kSuspect)
      continue;
    lost.push_back(problem.host);
    is_unexpected |= problem.alert.has_value();
  }
  const auto& etcd = input.cluster.inventory->etcd;
  const size_t count = members.empty() && etcd ? etcd->endpoints.size() : members.size();
  if (is_unexpected && count <= lost.size() + count / 2 + 1)
    raise(
        input, "quorum-at-risk",
        {.event = LeaderEvent::kQuorumAtRisk,
         .summary = "the registry's quorum is at risk",
         .detail = fmt::format(": without {}, one more lost member ends it", fmt::join(lost, ", ")),
         .pages_after = std::nullopt,  // the problem of each lost member pages
         .next = {stepOf(Remedy::kSeeRegistry)}});
}

// A master that is restarted forgets that it has reported a lost quorum, and PagerDuty never ends
// an alert by itself. It has the alerts of all masters under one key, so any master can end them.
void AlertLedger::endQuorumAlertsOfOthers(const AlertInput& input) {
  std::set<std::string> pagers;
  for (const LeaderAlert& rule : input.cluster.inventory->leader_alerts)
    if (targetKind(rule, {}) == WebhookKind::kPagerDuty &&
        (rule.on.contains(LeaderEvent::kQuorumAtRisk) || rule.on.contains(LeaderEvent::kProblem)))
      pagers.insert(targetKey(rule));
  if (pagers.empty()) return;
  queue({.id = stampedId(kQuorumLost, input.now),
         .event = std::string(leaderEventName(LeaderEvent::kQuorumAtRisk)),
         .at = input.now,
         .resolved = true},
        {pagers.begin(), pagers.end()});
  state.outbox.back().holders = state.outbox.back().targets;
}

void AlertLedger::watchQuorum(const AlertInput& input) {
  const MasterView& master = input.cluster.master;
  if (master.has_quorum) {
    without_quorum_since_.reset();
    resolve(input, kQuorumLost);
    if (master.loaded && !std::exchange(has_had_quorum_, true)) endQuorumAlertsOfOthers(input);
    return;
  }
  if (!without_quorum_since_) without_quorum_since_ = input.now;
  if (input.now - *without_quorum_since_ >= (master.loaded ? kQuorumLostAfter : kFirstQuorumWithin))
    raise(input, kQuorumLost,
          {.event = LeaderEvent::kQuorumAtRisk,
           .summary = fmt::format("master {} reaches no quorum of the registry", master.name),
           .detail = "; services keep running, but it detects and moves nothing",
           .pages_after = kPageEventAfter,
           .critical = true,
           .next = {stepOf(Remedy::kSeeRegistry)}});
}

// Records the severity of an open alert. Returns whether it has turned critical and must be sent
// again. It stays critical for a while, so that a severity that flaps pages only once.
bool AlertLedger::followSeverity(const AlertInput& input, const std::string& key,
                                 const Condition& condition) {
  OpenAlert& open = state.open.at(key);
  WallTime& last = last_critical_.try_emplace(key, input.now).first->second;
  if (!condition.critical) {
    open.alert.critical &= input.now - last < std::max(kStaysCriticalFor, flapTimeOf(open));
    return false;
  }
  last = input.now;
  if (isSilenced(input, open.alert) || std::exchange(open.alert.critical, true)) return false;
  if (condition.incident.empty()) return true;
  // Its first page needs no repetition, and one alert pages for a whole incident.
  return !open.incident.empty() && std::ranges::none_of(state.open, [&](const auto& other) {
    return other.first != key && other.second.alert.critical &&
           other.second.incident == condition.incident;
  });
}

void AlertLedger::raise(const AlertInput& input, const std::string& key,
                        const Condition& condition) {
  held_.insert(key);
  const auto [entry, is_new] = state.open.try_emplace(key);
  OpenAlert& open = entry->second;
  if (is_new) {
    open.alert = {stampedId(key, input.now),
                  std::string(leaderEventName(condition.event)),
                  condition.host,
                  condition.service,
                  "",
                  input.now};
  }
  if (!condition.lines.empty()) open.alert.lines = condition.lines;
  const bool was_critical = open.alert.critical;
  const bool turns_critical = followSeverity(input, key, condition) && !open.notified.empty();
  open.alert.had_other_severity |=
      open.alert.critical != was_critical && !open.notified.empty() && open.alert.at != input.now;
  if (!condition.incident.empty()) open.incident = condition.incident;
  if (is_new && flaps_until_.contains(flapKeyOf(key, open))) open.stable_after = flapTimeOf(open);
  if (std::exchange(open.ended, std::nullopt) || is_new) open.instances = condition.instances;
  // A flapping host passes through its states again and again.
  const bool differs = open.variant != condition.variant || open.news != condition.news;
  open.variant = condition.variant;
  open.news = condition.news;
  const bool has_changed =
      differs && (open.stable_after == Millis(0) || condition.event != LeaderEvent::kHostDown);
  const bool is_news = has_changed || turns_critical;
  std::vector<std::string> targets = targetsOf(input, open.alert, condition.event, &condition);
  const auto has_it = [&](const std::string& one) {
    return std::ranges::count(open.notified, one) > 0;
  };
  if (!is_news) std::erase_if(targets, has_it);
  if (targets.empty() && !is_new && !is_news) {
    if (texts_refreshed_ == input.now)
      open.message = withRemedyLines(condition.summary + condition.detail, condition.next)
                         .substr(0, kLongestAlertText);
    return;
  }
  open.alert.text = condition.summary.substr(0, kLongestAlertText);
  const OpenAlert before_rise = open;
  if (turns_critical) ++open.alert.rises;
  Alert alert = open.alert;
  alert.text += condition.detail;
  if (turns_critical) alert.text += "\n  it has become critical";
  alert.text = withRemedyLines(alert.text, condition.next);
  open.message = alert.text.substr(0, kLongestAlertText);
  queue(alert, targets);
  if (turns_critical) endKeyBeforeRise(input, before_rise);
  std::erase_if(targets, has_it);
  open.notified.append_range(targets);
}

// PagerDuty gets a risen alert under a new key, so it needs the end of the old one.
void AlertLedger::endKeyBeforeRise(const AlertInput& input, const OpenAlert& open) {
  PendingAlert end{open.alert};
  end.alert.resolved = true;
  end.alert.at = input.now;
  end.alert.lines.clear();
  for (const LeaderAlert& rule : input.cluster.inventory->leader_alerts) {
    const std::string target = targetKey(rule);
    if (targetKind(rule, {}) != WebhookKind::kPagerDuty ||
        std::ranges::count(open.notified, target) == 0 ||
        std::ranges::count(end.targets, target) > 0)
      continue;
    end.targets.push_back(target);
    if (open.accepted.contains(target)) end.holders.push_back(target);
  }
  if (!end.targets.empty()) state.outbox.push_back(std::move(end));
}

// The alert of an instance is queued by its event, before its severity is known.
void AlertLedger::completeSeverities(size_t first) {
  for (size_t i = first; i < state.outbox.size(); ++i)
    for (Alert& queued = state.outbox[i].alert; const auto& [key, open] : state.open)
      if (open.alert.id == queued.id) {
        queued.critical = open.alert.critical;
        queued.had_other_severity = open.alert.had_other_severity;
      }
}

void AlertLedger::resolveEnded(const AlertInput& input) {
  std::vector<std::string> over;
  for (auto& [key, open] : state.open) {
    if (held_.contains(key)) continue;
    if (!open.ended) open.ended = input.now;
    if (input.now - *open.ended < open.stable_after) continue;
    over.push_back(key);
    flaps_until_[flapKeyOf(key, open)] = input.now + flapTimeOf(open);
  }
  for (const std::string& key : over) resolve(input, key);
  std::erase_if(flaps_until_, [&](const auto& one) { return one.second <= input.now; });
}

void AlertLedger::resolve(const AlertInput& input, const std::string& key) {
  auto ended = state.open.extract(key);
  if (!ended) return;
  last_critical_.erase(key);
  Alert& alert = ended.mapped().alert;
  alert.resolved = true;
  alert.lines.clear();
  alert.at = input.now;
  if (ended.mapped().notified.empty()) return;
  queue(alert, ended.mapped().notified);
  for (const auto& [target, as_critical] : ended.mapped().accepted)
    state.outbox.back().holders.push_back(target);
}

void AlertLedger::send(const AlertInput& input, const Alert& alert, LeaderEvent event) {
  queue(alert, targetsOf(input, alert, event, nullptr));
}

std::vector<std::string> AlertLedger::targetsOf(const AlertInput& input, const Alert& alert,
                                                LeaderEvent event, const Condition* lasting) {
  if (isSilenced(input, alert)) return {};
  const bool pages =
      lasting != nullptr && lasting->pages_after && input.now - alert.at >= *lasting->pages_after;
  std::set<std::string> keys;
  const AlertThreshold* threshold = lasting != nullptr ? lasting->threshold : nullptr;
  for (const LeaderAlert& rule : input.cluster.inventory->leader_alerts)
    if (rule.on.contains(event) ? threshold == nullptr || rule.thresholds.at(event) == *threshold
                                : pages && rule.on.contains(LeaderEvent::kProblem))
      keys.insert(targetKey(rule));
  return {keys.begin(), keys.end()};
}

void AlertLedger::queue(const Alert& alert, const std::vector<std::string>& targets) {
  if (targets.empty()) return;
  state.outbox.push_back({alert, targets});
  state.outbox.back().alert.text.resize(std::min(alert.text.size(), kLongestAlertText));
}

}  // namespace cctl::serve
