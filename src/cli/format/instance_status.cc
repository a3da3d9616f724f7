#include "cli/format/instance_status.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "cli/format/report.h"
#include "ops/commands/retire.h"

namespace cctl::cli {
namespace {

// "limits.memory: no memory controller is mounted" of each: doctor has the reasons.
std::string notLimitedText(const std::vector<std::string>& reasons) {
  std::string names;
  for (const std::string& reason : reasons)
    names += (names.empty() ? "" : ", ") + reason.substr(0, reason.find(':'));
  return "not applied: " + names;
}

bool isPlacedOn(const ops::Desired& desired, int index, const HostName& host) {
  const auto placed = desired.placement.find(index);
  return placed != desired.placement.end() && placed->second == host.str();
}

// The version that was deployed, where an instance runs another: it was left out, or the registry
// was recovered without the newest deploy.
std::string otherDeployed(const ops::Desired& desired, const HostName& host,
                          const protocol::InstanceStatus& status) {
  const bool is_due = status.current && status.wanted && desired.rolling_to.empty() &&
                      isPlacedOn(desired, status.index, host);
  return is_due && status.version != desired.version ? desired.version : "";
}

// It is ready, but has no endpoint: a command is changing it, or was killed while it did.
bool isUnpublished(const ServiceRecords& records, const protocol::InstanceStatus& status) {
  const ServiceEndpoints* known = records.endpoints;
  return status.state == protocol::InstanceState::kReady && status.current &&
         !status.ports.empty() &&
         ops::retiredInPart(ServiceName(status.service), *records.desired).empty() &&
         (known == nullptr ||
          std::none_of(known->endpoints.begin(), known->endpoints.end(),
                       [&](const Endpoint& one) { return one.instance.index == status.index; }));
}

std::string jobText(const protocol::JobStatus& job) {
  const auto timeText = [](WallTime time) {
    return formatTime(std::chrono::floor<std::chrono::seconds>(time));
  };
  std::string text = "no run has finished yet";
  if (job.last_run)
    text = fmt::format("last run at {} {}", timeText(job.last_run->started),
                       job.last_run->succeeded ? "succeeded" : "FAILED: " + job.last_run->result);
  if (job.running_since) return text + "; running since " + timeText(*job.running_since);
  return job.next_run ? text + "; next run at " + timeText(*job.next_run) : text;
}

}  // namespace

std::string firstLine(const std::string& text) { return text.substr(0, text.find('\n')); }

std::string instanceNote(const protocol::InstanceStatus& status, const HostName& host,
                         const ServiceRecords& records) {
  std::vector<std::string> notes;
  std::string deployed;
  if (const ops::Desired* desired = records.desired) {
    deployed = otherDeployed(*desired, host, status);
    const bool placed_here = isPlacedOn(*desired, status.index, host);
    if (!placed_here || (!status.current && status.wanted))
      notes.push_back(desired->rolling_to.empty()             ? "stray"
                      : desired->rolling_to == status.version ? "of the roll-out"
                                                              : "until the roll-out ends");
    const auto held = desired->held.find(status.index);
    if (placed_here && held != desired->held.end())
      notes.push_back("stopped by " + held->second.by);
    if (placed_here && isUnpublished(records, status))
      notes.push_back(deployed.empty() ? "not published to clients: unless a command is in "
                                         "progress there, 'clusterctl sync' publishes it"
                                       : "not published to clients");
  }
  const bool told = !status.note.empty() && notes.empty();
  if (told) notes.push_back(status.note);
  // A failure or a back-off tells of the last exit itself.
  const std::string last =
      status.last_exit && !status.job && (status.restarts > 0 || status.pid == 0)
          ? exitText(*status.last_exit)
          : "";
  const bool failing = status.state == protocol::InstanceState::kFailed ||
                       status.state == protocol::InstanceState::kBackoff;
  const bool told_why =
      told && failing && status.last_exit && !status.last_exit->stopped_for.empty();
  if (!last.empty() && !told_why && !(told && status.note.find(last) != std::string::npos))
    notes.push_back("last " + last);
  if (!deployed.empty())
    notes.push_back(
        fmt::format("the registry has {}: see 'clusterctl plan {}'", deployed, status.service));
  if (status.job) notes.push_back(jobText(*status.job));
  if (!status.not_limited.empty()) notes.push_back(notLimitedText(status.not_limited));
  if (const auto said = firstLine(status.status_text); !said.empty())
    notes.push_back("says: " + said);
  std::string text;
  for (const std::string& note : notes) text += (text.empty() ? "" : "; ") + note;
  return text;
}

Json instanceStatusJson(const protocol::InstanceStatus& status, const HostName& host,
                        const std::string& address, const ServiceRecords& records) {
  Json json = protocol::encode(status);
  json.erase("stopped_by");  // `note` has it
  json["instance"] = fmt::format("{}/{}", status.service, status.index);
  json["host"] = host.str();
  if (status.pid == 0) json["pid"] = nullptr;  // kill(1) would take 0 for its own process group
  json["address"] = address;
  json["note"] = instanceNote(status, host, records);
  return json;
}

}  // namespace cctl::cli
