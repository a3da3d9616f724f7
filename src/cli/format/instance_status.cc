#include "cli/format/instance_status.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/text.h"
#include "cli/format/report.h"
#include "ops/plan/find_drift.h"
#include "ops/serving/serving.h"
#include "ops/state/operator_state.h"
#include "ops/state/task_run.h"

namespace cctl::cli {
namespace {

// "limits.memory: no memory controller is mounted" of each: doctor has the reasons.
std::string notLimitedText(const std::vector<std::string>& reasons) {
  std::string names;
  for (const std::string& reason : reasons)
    names += (names.empty() ? "" : ", ") + reason.substr(0, reason.find(':'));
  return "not applied: " + names;
}

// Those that this generation shows by itself. The registers are cut down to its instance, so that
// the work does not grow with the service.
std::set<ops::Wrong> differencesOf(const protocol::InstanceStatus& status, const HostName& host,
                                   const ServiceRecords& records) {
  const ops::Desired& desired = *records.desired;
  ops::Snapshot snapshot;
  snapshot.service = ServiceName(status.service);
  snapshot.desired = ops::narrowedTo(desired, status.index);
  if (records.endpoints != nullptr)
    std::ranges::copy_if(records.endpoints->endpoints, std::back_inserter(snapshot.published),
                         [&](const Endpoint& one) { return one.instance.index == status.index; });
  snapshot.hosts[host].instances = {status};
  std::set<ops::Wrong> kinds;
  for (const ops::Drift& one : ops::findDifferences(snapshot, nullptr))
    if (one.host == host) kinds.insert(one.kind);
  return kinds;
}

std::string jobText(const protocol::JobStatus& job) {
  const auto timeText = [](WallTime time) {
    return formatTime(std::chrono::floor<std::chrono::seconds>(time));
  };
  std::string text =
      job.next_run || job.running_since ? "no run has finished yet" : "no run is scheduled";
  if (job.last_run && job.last_run->is_unknown)
    text = "the last result is " + job.last_run->result;
  else if (job.last_run)
    text = fmt::format("last run at {} {}", timeText(job.last_run->started),
                       job.last_run->succeeded ? "succeeded" : "FAILED: " + job.last_run->result);
  if (job.failed_attempts > 0)
    text += fmt::format("; {} of this run failed",
                        counted(static_cast<size_t>(job.failed_attempts), "attempt"));
  if (job.running_since) return text + "; running since " + timeText(*job.running_since);
  return job.next_run ? text + "; next run at " + timeText(*job.next_run) : text;
}

bool isDrained(const protocol::InstanceStatus& status, const ServiceRecords& records) {
  return records.endpoints != nullptr && ops::isDrained(records.endpoints->endpoints, status.index);
}

// Null if it has none.
const char* roleName(const protocol::InstanceStatus& status) {
  if (!status.member || !status.member->is_known) return nullptr;
  return status.isPrimary() ? "primary" : "standby";
}

}  // namespace

std::string firstLine(const std::string& text) { return text.substr(0, text.find('\n')); }

std::string instanceNote(const protocol::InstanceStatus& status, const HostName& host,
                         const ServiceRecords& records) {
  std::vector<std::string> notes;
  std::string deployed;
  if (const ops::Desired* desired = records.desired) {
    const std::set<ops::Wrong> wrong = differencesOf(status, host, records);
    if (wrong.contains(ops::Wrong::kOutdated)) deployed = desired->version;
    const bool placed_here = ops::isPlacedOn(*desired, status.index, host);
    const bool is_replaced = !desired->rolling_to.empty() && !status.current && status.wanted;
    if (!placed_here || is_replaced || wrong.contains(ops::Wrong::kOrphan))
      notes.push_back(desired->rolling_to.empty()             ? "stray"
                      : desired->rolling_to == status.version ? "of the rollout"
                                                              : "until the rollout ends");
    const ops::Held* stop = ops::stopOf(*desired, status.index);
    if (placed_here && stop != nullptr) notes.push_back("stopped by " + stop->by);
    if (placed_here && isDrained(status, records))
      notes.push_back(
          fmt::format("drained until 'clusterctl undrain {}/{}'", status.service, status.index));
    // A rollout publishes a new generation only after it has observed it.
    const bool is_observed = !desired->rolling_to.empty() && desired->rolling_to == status.version;
    if (wrong.contains(ops::Wrong::kUnpublished) && is_observed)
      notes.emplace_back("gets clients once its rollout has observed it");
    else if (wrong.contains(ops::Wrong::kUnpublished))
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
  if (!last.empty() && !told_why && !(told && status.note.contains(last)))
    notes.push_back("last " + last);
  if (!deployed.empty())
    notes.push_back(
        fmt::format("the registry has {}: see 'clusterctl plan {}'", deployed, status.service));
  if (const char* role = roleName(status)) notes.insert(notes.begin(), role);
  if (status.hasLapsed()) notes.emplace_back("fails its readiness check");
  if (status.isPrimary() && status.member->is_silent)
    notes.emplace_back("its probe does not answer");
  if (status.job) notes.push_back(jobText(ops::jobWithTaskRun(status, records.desired)));
  if (status.backup && status.backup->last &&
      (!status.member || (status.isPrimary() && status.backup->last->at >= status.member->since)))
    notes.push_back("last backup at " + formatTime(status.backup->last->at).substr(0, 19) + "Z");
  if (!status.not_limited.empty()) notes.push_back(notLimitedText(status.not_limited));
  if (const auto said = firstLine(status.status_text); !said.empty())
    notes.push_back("says: " + said);
  std::string text;
  for (const std::string& note : notes) text += (text.empty() ? "" : "; ") + note;
  return text;
}

std::optional<bool> isServing(const protocol::InstanceStatus& status, const HostName& host,
                              const ServiceRecords& records) {
  if (status.job || records.desired == nullptr) return std::nullopt;
  return records.endpoints != nullptr &&
         ops::serves(status, host.str(), records.endpoints->endpoints);
}

Json publicStatusJson(const protocol::InstanceStatus& status) {
  Json json = protocol::encode(status);
  for (const char* key :
       {"stopped_by", "failing_check", "restart_turn", "backup_turn", "has_pre_stop"})
    json.erase(key);
  return json;
}

Json instanceStatusJson(const protocol::InstanceStatus& status, const HostName& host,
                        const std::string& address, const ServiceRecords& records) {
  protocol::InstanceStatus shown = status;
  if (shown.job) shown.job = ops::jobWithTaskRun(status, records.desired);
  Json json = publicStatusJson(shown);
  json.erase("blocked");  // `problems` has it
  json.erase("member");
  if (json.contains("backup") && json["backup"].is_object()) json["backup"].erase("lineage");
  if (const char* role = roleName(status)) json["role"] = role;
  json["instance"] = fmt::format("{}/{}", status.service, status.index);
  json["host"] = host.str();
  if (status.pid == 0) json["pid"] = nullptr;  // kill(1) would take 0 for its own process group
  json["address"] = address;
  const std::optional<bool> serving = isServing(status, host, records);
  json["serving"] = serving ? Json(*serving) : Json();
  json["drained"] = isDrained(status, records);
  json["note"] = instanceNote(status, host, records);
  return json;
}

}  // namespace cctl::cli
