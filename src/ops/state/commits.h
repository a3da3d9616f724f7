// The register commits/S: the git commits that a service's latest deploys came from, and the
// settings that they changed.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "model/core/names.h"
#include "registry/register.h"

namespace cctl::ops {

// The values of `env` that a build has got; see model/render/bundler_env.h.
struct BundledValues {
  std::string cluster{};                         // whose inventory had them
  std::map<std::string, std::string> digests{};  // by variable

  bool operator==(const BundledValues&) const = default;
};

struct GitCommit {
  std::string id{};
  WallTime at{};
  bool uncommitted = false;  // the files had changes beyond it
  BundledValues bundled{};   // only as the source of a release
  std::string subject{};     // printable, and short

  bool operator==(const GitCommit&) const = default;
  std::string text() const;
};

// Reads the output of `git log -1` with this option.
inline constexpr char kGitCommitFormat[] = "--format=%H %ct %s";
GitCommit parseGitCommit(const std::string& line);

Json commitJson(const std::optional<GitCommit>& commit);  // null for none
Json sourceJson(const std::optional<GitCommit>& commit);  // with `bundled`
// nullopt for anything but a valid commit.
std::optional<GitCommit> commitFromJson(const Json& json);

using ProcfileDigests = std::map<std::string, std::string>;  // of each command, by its name

struct ProcfileUse {
  ProcfileDigests lines{};
  std::vector<std::string> unused{};       // the names of those that the manifest lacks
  std::vector<std::string> in_manifest{};  // the digests of its commands; empty: unknown
};

struct DeployCommits {
  // ChangeRecord::id. For the masters' own service, it can be the digest of a bundle.
  std::string operation{};
  std::string version{};
  std::optional<GitCommit> inventory{};
  std::optional<GitCommit> source{};    // of the release
  std::vector<std::string> settings{};  // see differingSettings()
  ProcfileDigests procfile{};
  std::string spec{};  // its digest; empty from builds before 0.9.0
  // Only for a job that has sent edited settings; see change/other_commit.h.
  std::string job_from{};                // the version that was running
  std::vector<std::string> job_edits{};  // a keyed digest of each edit
};

struct CommitLog {
  std::vector<DeployCommits> deploys{};  // oldest first

  DeployCommits ofOperation(const std::string& id) const;  // empty if it is unknown
  std::optional<GitCommit> sourceOf(const std::string& version) const;
  ProcfileDigests procfileOf(const std::string& version) const;  // empty if it is unknown
};

std::string commitsKey(const ServiceName& service);
[[nodiscard]] Result<CommitLog> readCommits(registry::Registers& registers,
                                            const ServiceName& service);
// A version keeps the source that was recorded for it first.
[[nodiscard]] Result<void> recordCommits(registry::Registers& registers, const ServiceName& service,
                                         const DeployCommits& deploy);

}  // namespace cctl::ops
