#include "ops/ingress/route_errors.h"

#include <algorithm>

#include "ops/ingress/answer_verdict.h"
#include "ops/ingress/outliers.h"
#include "ops/ingress/peaks.h"
#include "ops/ingress/proxy_counts.h"
#include "ops/state/history.h"
#include "ops/state/open_change.h"

namespace cctl::ops {
namespace {

constexpr uint64_t kLeastRouteErrors = 10;
constexpr uint64_t kHistoryToSearch = 5;
constexpr Millis kRecentDeploy = std::chrono::hours(1);

// Visitors who wait long for each error send few requests. The longest window then has enough
// errors, but also all the good answers from before them.
bool hasEnoughErrors(const protocol::RecentAnswers& recent, size_t window) {
  constexpr uint64_t kLeastSlowErrors = 4;
  return recent[window].errors >= kLeastRouteErrors ||
         (window > 0 && recent[window].errors >= kLeastSlowErrors &&
          recent.back().errors >= kLeastRouteErrors);
}

// The shortest window in which a quarter of the requests failed, if those are enough. A
// shorter window with mostly good answers shows that the failure has ended.
std::optional<size_t> failingWindow(const protocol::RecentAnswers& recent) {
  for (size_t i = 0; i < std::min(recent.size(), protocol::kAnswerWindows.size()); ++i) {
    if (4 * recent[i].errors < recent[i].total) break;
    if (hasEnoughErrors(recent, i)) return i;
  }
  return std::nullopt;
}

// A route's errors lack the requests that visitors have given up, because long polls and canceled
// searches end that way too. They count only if the instances answer hardly any request.
std::optional<size_t> hangingWindow(const protocol::RecentAnswers& recent) {
  for (size_t i = 0; i < std::min(recent.size(), protocol::kAnswerWindows.size()); ++i) {
    if (10 * recent[i].succeeded > recent[i].total) break;
    if (hasEnoughErrors(recent, i)) return i;
  }
  return std::nullopt;
}

bool wasInVain(const HistoryEntry& entry) {
  return entry.end.ending == Ending::kFailed || entry.end.ending == Ending::kRolledBack;
}

bool tookEffect(const Desired& desired, const HistoryEntry& entry) {
  const ChangeRecord& change = entry.change;
  if (!change.bringsSpec()) return !change.isOneOffCommand() && !wasInVain(entry);
  const ChangeMark mark = changeInEffect(desired);
  if (change.id.starts_with(mark.id)) return true;
  if (wasInVain(entry) || entry.end.ending == Ending::kInterrupted) return false;
  // A repeated deploy, and a rollback after a failed one, find nothing to do.
  return mark.order == 0 || desired.changes.has_newer_values || change.from != change.to ||
         change.action == ChangeRecord::kApplies;
}

// A restore undoes the migrations that the service's hook has made since the snapshot.
void addRestores(Operation& operation, const ServiceName& service, const History& own,
                 RouteErrors& errors) {
  const Manifest* manifest = operation.inventory().findService(service);
  if (manifest == nullptr) return;
  const WallTime now = operation.runtime().wall();
  WallTime since = now - kRecentDeploy;
  for (const HistoryEntry& one : own.entries)
    if (one.change.isDeploy() && one.end.ending == Ending::kDone)
      since = std::max(since, one.ended);
  for (const ServiceName& needed : manifest->depends_on) {
    const History history =
        readHistory(operation.registers, needed, kHistoryToSearch).value_or(History());
    const auto is_restore = [&](const HistoryEntry& one) {
      return one.change.action == kRestoreAction && one.ended > since && !wasInVain(one);
    };
    if (std::ranges::none_of(history.entries, is_restore)) continue;
    errors.text += fmt::format("; {} has been restored from a backup", needed);
    errors.follows_restore = true;
  }
}

void addLastChange(Operation& operation, const ServiceName& service, RouteErrors& errors) {
  constexpr uint64_t kMostAttempts = 50;
  const auto took_effect =
      std::bind_front(tookEffect, readDesired(operation.registers, service).value_or(Desired()));
  History history = readHistory(operation.registers, service, kHistoryToSearch).value_or(History());
  if (std::ranges::none_of(history.entries, took_effect))
    history = readHistory(operation.registers, service, kMostAttempts).value_or(History());
  addRestores(operation, service, history, errors);
  const auto last = std::find_if(history.entries.rbegin(), history.entries.rend(), took_effect);
  if (last == history.entries.rend()) return;
  const ChangeRecord& change = last->change;
  const Millis age = std::max(Millis(0), operation.runtime().wall() - last->ended);
  errors.text += fmt::format("; the last change was {}{}{} by {}, {} ago", change.action,
                             change.to.empty() ? "" : " ", change.to, change.identity.text(),
                             humanDuration(age));
  const Ending ending = last->end.ending;
  if (ending != Ending::kDone) errors.text += fmt::format(" ({})", endingName(ending));
  errors.precedes_change = !change.to.empty() && errors.failing_for > Millis(0) &&
                           operation.runtime().wall() - errors.failing_for < change.began;
  if (errors.precedes_change) errors.text += ", after the errors had begun";
  errors.follows_deploy = change.isDeploy() && age < kRecentDeploy;
}

// Reads the last hour's traffic, but only of the services that are in trouble.
void observePeaks(Operation& operation, const std::vector<HostName>& proxies,
                  IngressReport& report) {
  std::set<std::string> services;
  for (const auto& [service, errors] : report.errors) services.insert(service);
  for (const DeadRoutes& dead : report.dead) services.insert(dead.service);
  for (const Outlier& outlier : report.outliers) services.insert(outlier.service);
  report.peaks.clear();
  for (const std::string& service : services) {
    std::vector<protocol::TrafficReply> replies;
    for (auto& [proxy, reply] :
         askProxies(operation, proxies, {.service = service, .history = true, .servers = true}))
      replies.push_back(std::move(reply));
    if (std::string text = describePeak(protocol::sumTraffic(replies)); !text.empty())
      report.peaks[service] = std::move(text);
  }
}

}  // namespace

std::map<std::string, RouteErrors> findRouteErrors(const protocol::TrafficReply& traffic) {
  std::map<std::string, RouteErrors> found;
  for (const protocol::RouteTraffic& route : traffic.routes) {
    const std::optional<size_t> window = failingWindow(route.recent);
    if (!window || areErrorsOver(route)) continue;
    // A request is counted when it begins, and its error when it ends.
    const uint64_t failed = route.recent[*window].errors;
    const uint64_t total = std::max(route.recent[*window].total, failed);
    RouteErrors& errors =
        found.try_emplace(route.service, RouteErrors{.text = "", .is_ongoing = false})
            .first->second;
    errors.is_ongoing |= hasFreshErrors(route.recent);
    errors.text += fmt::format("{}{} of {} requests to {} failed in the last {}",
                               errors.text.empty() ? "" : "; ", failed, total, route.route,
                               formatDuration(protocol::kAnswerWindows[*window]));
    errors.critical |= 2 * failed > total;
    errors.failing_for = std::max(errors.failing_for, route.failing_for);
  }
  std::map<std::string, protocol::RecentAnswers> by_service;
  for (const protocol::ServerTraffic& server : traffic.servers)
    protocol::addRecent(by_service[server.service], server.recent);
  // A server that was replaced before the window says nothing about it.
  const auto has_recovered = [&](const std::string& service, size_t window) {
    return window > 0 && std::ranges::any_of(traffic.servers, [&](const auto& one) {
             return one.service == service && areErrorsOver(one) && window < one.recent.size() &&
                    one.recent[window].succeeded > 0;
           });
  };
  for (const auto& [service, recent] : by_service)
    if (const std::optional<size_t> window = hangingWindow(recent);
        window && !found.contains(service) && !has_recovered(service, *window))
      found[service] = {
          .text = fmt::format("only {} of {} requests got a good answer in the last {}",
                              recent[*window].succeeded,
                              std::max(recent[*window].total, recent[*window].errors),
                              formatDuration(protocol::kAnswerWindows[*window])),
          .critical = true,
          .is_ongoing = hasFreshErrors(recent)};
  return found;
}

void judgeTraffic(const std::map<HostName, protocol::TrafficReply>& replies,
                  IngressReport& report) {
  std::vector<protocol::TrafficReply> all;
  report.dead.clear();
  report.frozen.clear();
  for (const auto& [proxy, reply] : replies) {
    all.push_back(reply);
    if (reply.is_frozen) report.frozen.push_back(proxy.str());
    std::map<std::string, std::vector<std::string>> dead;  // by service
    for (const protocol::RouteTraffic& route : reply.routes)
      if (route.unusable_for >= kRouteDeadAfter) dead[route.service].push_back(route.route);
    for (auto& [service, routes] : dead)
      report.dead.push_back({service, proxy.str(), std::move(routes)});
  }
  protocol::TrafficReply traffic = protocol::sumTraffic(all);
  report.errors = findRouteErrors(traffic);
  report.outliers = findOutliers(traffic.servers);
  report.servers = std::move(traffic.servers);
}

void observeRouteErrors(Operation& operation, const std::vector<HostName>& proxies,
                        bool canary_waits, IngressReport& report) {
  const auto replies = askProxies(operation, proxies, {.servers = true});
  judgeTraffic(replies, report);
  std::vector<HostName> answering;
  for (const auto& [proxy, reply] : replies) answering.push_back(proxy);
  observePeaks(operation, answering, report);
  if (!canary_waits) report.servers.clear();
  for (auto& [service, errors] : report.errors)
    addLastChange(operation, ServiceName(service), errors);
}

std::string canaryShares(const IngressReport& report, const ServiceName& service,
                         const Desired& desired, const std::vector<Endpoint>& endpoints) {
  std::set<std::string> canaries;
  for (const Endpoint& endpoint : endpoints)
    if (desired.targets.open && desired.targets.open->canaries.contains(endpoint.instance.index))
      for (const auto& [name, port] : endpoint.ports)
        canaries.insert(serverAddress(endpoint.address, port));
  protocol::Answers fresh, old;
  for (const protocol::ServerTraffic& server : report.servers)
    if (server.service == service.str() && !server.recent.empty())
      (canaries.contains(server.address) ? fresh : old) += server.recent.back();
  return fresh.total == 0
             ? ""
             : fmt::format("in the last {}, {}", formatDuration(protocol::kAnswerWindows.back()),
                           sharesText(fresh, old));
}

}  // namespace cctl::ops
