#include "serve/alerts/pager_messages.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/digest.h"
#include "model/core/utf8.h"
#include "serve/alerts/alert_ledger.h"
#include "serve/alerts/deliveries.h"

namespace cctl::serve {
namespace {

// An open alert outlasts an election, or a restart of all masters.
constexpr Millis kAlertmanagerKeepsFor = std::chrono::minutes(15);
constexpr size_t kLongestSummary = 1'000;  // PagerDuty takes 1,024 characters
constexpr size_t kLongestDedupKey = 255;

std::string summaryLine(const std::string& text) {
  return printable(text.substr(0, text.find('\n')), kLongestSummary);
}

// Alertmanager identifies an alert by its labels. Without `id`, the end of one alert would also end
// another one about the same service and host.
Json alertmanagerAlert(const std::string& cluster, const Alert& alert, WallTime start,
                       WallTime end) {
  Json labels = {{"alertname", alert.event},
                 {"cluster", cluster},
                 {"severity", alert.severity()},
                 {"id", alert.id}};
  if (!alert.service.empty()) labels["service"] = alert.service;
  if (!alert.host.empty()) labels["host"] = alert.host;
  Json annotations = {{"summary", summaryLine(alert.text)}, {"description", alert.text}};
  if (!alert.lines.empty()) annotations["lines"] = fmt::format("{}", fmt::join(alert.lines, "\n"));
  return {{"labels", labels},
          {"annotations", annotations},
          {"startsAt", formatTime(start)},
          {"endsAt", formatTime(end)}};
}

}  // namespace

Json alertmanagerMessage(const std::string& cluster, std::span<const Alert> alerts, WallTime now) {
  Json list = Json::array();
  for (const Alert& alert : alerts) {
    const WallTime at = std::min(alert.at, now);  // a host's clock may be ahead
    if (alert.had_other_severity) {
      Alert other = alert;
      other.critical = !alert.critical;
      list.push_back(alertmanagerAlert(cluster, other, at, at));
    }
    const Millis lasts = alert.isOneTimeEvent() ? kEventLasts : kAlertmanagerKeepsFor;
    list.push_back(alertmanagerAlert(cluster, alert, at, alert.resolved ? at : now + lasts));
  }
  return list;
}

Json pagerDutyEvent(const std::string& cluster, const std::string& routing_key,
                    const Alert& alert) {
  // No master can store its alert of a lost quorum, so all use one key, which any can resolve.
  std::string key =
      fmt::format("{}/{}", cluster, alert.id.starts_with(kQuorumLost) ? kQuorumLost : alert.id);
  // PagerDuty notifies nobody of a trigger under a key that is open.
  if (alert.rises > 0) key += fmt::format("#{}", alert.rises);
  Json event = {{"routing_key", routing_key},
                {"event_action", alert.resolved ? "resolve" : "trigger"},
                {"dedup_key", key.size() <= kLongestDedupKey ? key : sha256Hex(key)}};
  if (alert.resolved) return event;
  Json details = {{"text", alert.text}};
  if (!alert.lines.empty()) details["lines"] = alert.lines;
  Json payload = {
      {"summary", summaryLine(fmt::format("[{}] {}: {}", cluster, alert.event, alert.text))},
      {"source", alert.host.empty() ? cluster : alert.host},
      {"severity", alert.severity()},
      {"timestamp", formatTime(alert.at)},
      {"group", cluster},
      {"class", alert.event},
      {"custom_details", details}};
  if (!alert.service.empty()) payload["component"] = alert.service;
  event["payload"] = std::move(payload);
  event["client"] = "clusterctl";
  return event;
}

}  // namespace cctl::serve
