#include "ops/state/commits.h"

#include <sstream>

#include <algorithm>

#include "model/core/utf8.h"
#include "ops/state/record_codec.h"

namespace cctl::ops {

CCTL_DESCRIBE(GitCommit) {
  v("id", m.id), v("at", m.at), v("uncommitted", m.uncommitted), v.added("subject", m.subject);
  v.maybe("built_for", m.bundled.cluster), v.maybe("bundled", m.bundled.digests);
}

namespace {

constexpr size_t kDeploysWithCommits = 100;
constexpr size_t kLongestSubject = 120;

// An invalid commit counts as none, and leaves the others readable.
struct StoredDeploy {
  DeployCommits plain{};
  JsonText inventory{};
  JsonText source{};
};
CCTL_DESCRIBE(StoredDeploy) {
  v("operation", m.plain.operation), v("version", m.plain.version), v("inventory", m.inventory);
  v("source", m.source), v.added("settings", m.plain.settings), v.added("spec", m.plain.spec);
  v.added("procfile", m.plain.procfile), v.added("job_from", m.plain.job_from);
  v.added("job_edits", m.plain.job_edits);
}
struct StoredCommits {
  std::vector<StoredDeploy> deploys{};
};
CCTL_DESCRIBE(StoredCommits) { v("deploys", m.deploys); }

JsonText encodeCommitLog(const CommitLog& log) {
  StoredCommits stored;
  for (const DeployCommits& one : log.deploys)
    stored.deploys.push_back(
        {one, {dumpJson(commitJson(one.inventory))}, {dumpJson(sourceJson(one.source))}});
  return writeRecord(stored);
}

Result<CommitLog> decodeCommitLog(const protocol::RegisterValue& value) {
  CCTL_TRY(StoredCommits stored, readRecord<StoredCommits>(value.value, "commits"));
  CommitLog log;
  for (auto& [plain, inventory, source] : stored.deploys) {
    plain.inventory = commitFromJson(Json::parse(inventory.text));
    plain.source = commitFromJson(Json::parse(source.text));
    log.deploys.push_back(std::move(plain));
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
  return fieldsJson(GitCommit{commit->id, commit->at, commit->uncommitted, {}, commit->subject});
}

Json sourceJson(const std::optional<GitCommit>& commit) {
  return commit && !commit->bundled.digests.empty() ? fieldsJson(*commit) : commitJson(commit);
}

std::optional<GitCommit> commitFromJson(const Json& json) {
  Result<GitCommit> commit = protocol::decodeFields<GitCommit>(json);
  if (!commit || (commit->id.size() != 40 && commit->id.size() != 64) ||
      commit->id.find_first_not_of("0123456789abcdef") != std::string::npos)
    return std::nullopt;
  commit->subject = printable(commit->subject, kLongestSubject);
  return std::move(*commit);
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
