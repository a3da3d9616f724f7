#include "cli/format/outage_text.h"

#include <nlohmann/json.hpp>

#include "cli/terminal/escape.h"

namespace cctl::cli {

OutageReport outageReport(const Inventory& inventory, const ops::Supervision& supervision,
                          const std::map<ServiceName, ops::Desired>& services,
                          const std::set<HostName>& unreachable, const Target* only) {
  std::map<ServiceName, ops::Desired> chosen;
  for (const auto& [service, desired] : services)
    if (!unreachable.empty() && (only == nullptr || only->includes(service)))
      chosen[service] = desired;
  return {supervision, supervision.brake(inventory.hosts.size()),
          ops::describeOutages(inventory, supervision, chosen, unreachable)};
}

std::string outageText(const OutageReport& report, const Painter& painter) {
  std::string text;
  const auto add = [&](Style style, const std::string& line) {
    text += painter.paint(style, printableLine(line)) + "\n";
  };
  for (const ops::Outage& outage : report.outages) {
    add(Style::kBad, outage.mark
                         ? fmt::format("{} is down since {}: {}", outage.host,
                                       formatTime(outage.mark->since), outage.mark->reason)
                         : fmt::format("{} is unreachable and has instances:", outage.host));
    for (const std::string& note : outage.notes) add(Style::kPlain, "  " + note);
  }
  const ops::Supervision& supervision = report.supervision;
  if (!supervision.failover.paused_by.empty())
    add(Style::kWarn,
        fmt::format("failover is paused by {} since {}; 'clusterctl failover resume' "
                    "ends the pause",
                    supervision.failover.paused_by, formatTime(supervision.failover.paused_at)));
  if (!report.brake.empty()) add(Style::kBad, "the brake is on: " + report.brake);
  if (supervision.has_leader)
    add(Style::kPlain, "the leader is the master named " + supervision.leader.name);
  else if (!supervision.leader.name.empty())
    add(Style::kWarn, fmt::format("no master leads; the last one was {}", supervision.leader.name));
  return text;
}

void addOutageJson(const OutageReport& report, Json& json) {
  const auto or_null = [](const std::string& text) { return text.empty() ? Json() : Json(text); };
  const ops::Supervision& supervision = report.supervision;
  json["master"] = {{"leader", or_null(supervision.has_leader ? supervision.leader.name : "")},
                    {"failover_paused_by", or_null(supervision.failover.paused_by)},
                    {"brake", or_null(report.brake)}};
  json["outages"] = Json::array();
  for (const ops::Outage& outage : report.outages)
    json["outages"].push_back(
        {{"host", outage.host.str()},
         {"down_since", or_null(outage.mark ? formatTime(outage.mark->since) : "")},
         {"reason", or_null(outage.mark ? outage.mark->reason : "")},
         {"notes", outage.notes}});
}

}  // namespace cctl::cli
