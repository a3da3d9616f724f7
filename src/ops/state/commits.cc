#include "ops/state/commits.h"

#include <sstream>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/stored_format.h"
#include "model/core/utf8.h"

namespace cctl::ops {
namespace {

constexpr int kCommitsFormat = 1;
constexpr size_t kDeploysWithCommits = 100;
constexpr size_t kLongestSubject = 120;

JsonText encodeCommitLog(const CommitLog& log) {
  Json list = Json::array();
  for (const DeployCommits& one : log.deploys)
    list.push_back({{"operation", one.operation},
                    {"version", one.version},
                    {"inventory", commitJson(one.inventory)},
                    {"source", sourceJson(one.source)},
                    {"settings", one.settings},
                    {"procfile", one.procfile},
                    {"spec", one.spec},
                    {"job_from", one.job_from},
                    {"job_edits", one.job_edits}});
  return {dumpJson({{"format", kCommitsFormat}, {"deploys", list}})};
}

Result<CommitLog> decodeCommitLog(const protocol::RegisterValue& stored) {
  CommitLog log;
  if (stored.value.isNull()) return log;
  CCTL_TRY(const Json json, parseJson(stored.value.text));
  CCTL_CHECK(refuseNewerFormat(json, kCommitsFormat, "register commits"));
  try {
    for (const Json& one : json.at("deploys"))
      log.deploys.push_back(
          {one.at("operation"), one.at("version"), commitFromJson(one.at("inventory")),
           commitFromJson(one.at("source")), one.value("settings", std::vector<std::string>()),
           one.value("procfile", ProcfileDigests()), one.value("spec", ""),
           one.value("job_from", ""), one.value("job_edits", std::vector<std::string>())});
  } catch (const Json::exception& error) {
    return fail(Code::kCorrupt, "register commits: {}", jsonProblem(error));
  }
  return log;
}

}  // namespace

std::string GitCommit::text() const {
  return fmt::format("{:.12}{}", id, uncommitted ? " with uncommitted changes" : "");
}

GitCommit parseGitCommit(const std::string& line) {
  GitCommit commit;
  int64_t seconds = 0;
  std::istringstream words(line);
  std::getline(words >> commit.id >> seconds >> std::ws, commit.subject);
  commit.at = WallTime(std::chrono::seconds(seconds));
  commit.subject = printable(commit.subject, kLongestSubject);
  return commit;
}

Json commitJson(const std::optional<GitCommit>& commit) {
  if (!commit) return {};
  return {{"id", commit->id},
          {"at", formatTime(commit->at)},
          {"uncommitted", commit->uncommitted},
          {"subject", commit->subject}};
}

Json sourceJson(const std::optional<GitCommit>& commit) {
  Json json = commitJson(commit);
  if (commit && !commit->bundled.digests.empty()) {
    json["built_for"] = commit->bundled.cluster;
    json["bundled"] = commit->bundled.digests;
  }
  return json;
}

std::optional<GitCommit> commitFromJson(const Json& json) {
  if (!json.is_object()) return std::nullopt;
  try {
    GitCommit commit{
        json.at("id"),
        parseTime(json.at("at").get<std::string>()).value_or(WallTime()),
        json.at("uncommitted"),
        {json.value("built_for", ""), json.value("bundled", std::map<std::string, std::string>())},
        printable(json.value("subject", ""), kLongestSubject)};
    const bool is_hash = (commit.id.size() == 40 || commit.id.size() == 64) &&
                         commit.id.find_first_not_of("0123456789abcdef") == std::string::npos;
    return is_hash ? std::optional(std::move(commit)) : std::nullopt;
  } catch (const Json::exception&) {
    return std::nullopt;
  }
}

DeployCommits CommitLog::ofOperation(const std::string& id) const {
  const auto found = std::ranges::find(deploys, id, &DeployCommits::operation);
  return found == deploys.end() ? DeployCommits() : *found;
}

std::optional<GitCommit> CommitLog::sourceOf(const std::string& version) const {
  for (const DeployCommits& one : deploys)
    if (one.version == version && one.source) return one.source;
  return std::nullopt;
}

ProcfileDigests CommitLog::procfileOf(const std::string& version) const {
  for (const DeployCommits& one : deploys)
    if (one.version == version && !one.procfile.empty()) return one.procfile;
  return {};
}

std::string commitsKey(const ServiceName& service) { return "commits/" + service.str(); }

Result<CommitLog> readCommits(registry::Registers& registers, const ServiceName& service) {
  return registers.read(commitsKey(service)).and_then(decodeCommitLog);
}

Result<void> recordCommits(registry::Registers& registers, const ServiceName& service,
                           const DeployCommits& deploy) {
  const auto next = [&](const protocol::RegisterValue& stored) -> Result<JsonText> {
    CCTL_TRY(const CommitLog before, decodeCommitLog(stored));
    CommitLog log = before;
    std::erase_if(log.deploys,
                  [&](const DeployCommits& one) { return one.operation == deploy.operation; });
    if (log.deploys.size() >= kDeploysWithCommits) log.deploys.erase(log.deploys.begin());
    log.deploys.push_back(deploy);
    if (const auto first = before.sourceOf(deploy.version)) log.deploys.back().source = first;
    return encodeCommitLog(log);
  };
  CCTL_CHECK(registry::update(registers, commitsKey(service), next));
  return {};
}

}  // namespace cctl::ops
