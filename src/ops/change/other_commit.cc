#include "ops/change/other_commit.h"

#include <map>
#include <set>

#include "model/core/utf8.h"
#include "ops/artifacts/specs.h"
#include "ops/checkout/digest_keys.h"
#include "ops/checkout/settings_marks.h"
#include "ops/state/superseded.h"

namespace cctl::ops {
namespace {

// One match is enough for a refusal, so a job need not record all of its edits.
constexpr size_t kMostRecordedEdits = 24;
constexpr size_t kLongestEditName = 80;

using EditDigests = std::map<std::string, std::string>;  // by the name of the setting

// An unkeyed digest would let a reader of the registry guess a hidden variable.
Result<EditDigests> digestEdits(Operation& operation, const SettingValues& edits) {
  EditDigests digests;
  if (edits.empty()) return digests;
  CCTL_TRY(const ContentMemory memory, readContentMemory(operation.registers, {}));
  CCTL_TRY(const DigestKey key, findDigestKey(operation, memory.key_id));
  for (const auto& [name, value] : edits) digests[name] = keyedDigest(key.secret, name, value);
  return digests;
}

std::set<std::string> editsForNextVersions(const CommitLog& log, const std::string& running) {
  std::set<std::string> digests;
  bool is_later = false;
  for (const DeployCommits& one : log.deploys) {
    is_later |= one.version == running || one.job_from == running;
    if (is_later && one.version != running)
      digests.insert(one.job_edits.begin(), one.job_edits.end());
  }
  return digests;
}

std::string commitOfSpec(const CommitLog& log, const std::string& spec) {
  std::string id;
  for (const DeployCommits& one : log.deploys)
    if (one.spec == spec && one.inventory && !one.inventory->uncommitted) id = one.inventory->id;
  return id;
}

// The names of the checkout's edits that are among `of_jobs`.
Result<std::vector<std::string>> findEditsOfJobs(Operation& operation, const Intent& intent,
                                                 const Desired& desired,
                                                 const std::set<std::string>& of_jobs) {
  std::vector<std::string> names;
  if (of_jobs.empty()) return names;
  CCTL_TRY(const Spec deployed, fetchSpec(operation, intent.service(), desired.spec_digest,
                                          hostsToAsk(operation.inventory(), desired)));
  CCTL_TRY(const Spec own, parseSpec(intent.setting.spec()));
  CCTL_TRY(const EditDigests edits, digestEdits(operation, editedSettings(deployed, own)));
  for (const auto& [name, digest] : edits)
    if (of_jobs.contains(digest)) names.push_back(printable(name, kLongestEditName));
  return names;
}

// Records from before 0.9.0 have no edits. For them, this also finds the files of a job that
// `rollback` has undone.
bool hasFilesOfOtherJob(Operation& operation, const WantedService& wanted, const Desired& desired) {
  const Inventory& inventory = *wanted.inventory;
  const JobFiles files =
      compareWithLastJob(operation, inventory, inventory.applicationOf(wanted.service))
          .value_or(JobFiles::kUnrelated);
  return files == JobFiles::kReplaced ||
         (files == JobFiles::kSame &&
          wasLeftWithVersion(inventory, wanted.manifest(), desired.settings));
}

}  // namespace

std::vector<std::string> digestsOfJobEdits(Operation& operation, const SettingValues& edits) {
  std::vector<std::string> digests;
  for (const auto& [name, digest] : digestEdits(operation, edits).value_or(EditDigests()))
    if (digests.size() < kMostRecordedEdits) digests.push_back(digest);
  return digests;
}

std::optional<OtherCommit> findOtherCommit(Operation& operation, const WantedService& wanted,
                                           const Intent& intent, const Desired& desired) {
  if (wanted.names_version || desired.spec_digest.empty() ||
      hasSettingsOf(*wanted.inventory, wanted.manifest(), decidedSpec(desired)))
    return std::nullopt;
  const CommitLog log = readCommits(operation.registers, wanted.service).value_or(CommitLog());
  OtherCommit found{.running_commit = commitOfSpec(log, decidedSpec(desired).spec)};
  // `apply` leaves a service with a waiting canary as it is.
  if (wanted.goal == Goal::kRollOut)
    found.settings =
        findEditsOfJobs(operation, intent, desired, editsForNextVersions(log, wanted.version.str()))
            .value_or(std::vector<std::string>());
  if (found.settings.empty() && !hasFilesOfOtherJob(operation, wanted, desired))
    return std::nullopt;
  return found;
}

}  // namespace cctl::ops
