#include "ops/state/identity.h"

#include <fmt/format.h>
#include <pwd.h>
#include <unistd.h>

#include <array>
#include <cstdlib>
#include <tuple>

#include "base/file.h"

namespace cctl::ops {
namespace {

using Environment = std::function<std::optional<std::string>(const char*)>;

std::string hostName() {
  char name[256] = "";
  if (::gethostname(name, sizeof name - 1) != 0) return "unknown";
  return name;
}

std::string loginName(const Environment& env) {
  passwd entry{};
  passwd* found = nullptr;
  std::array<char, 16384> strings{};
  ::getpwuid_r(::geteuid(), &entry, strings.data(), strings.size(), &found);
  if (found != nullptr) return found->pw_name;
  return env("USER").value_or(fmt::format("uid {}", ::geteuid()));
}

std::string gitHubJob(const Environment& env) {
  const auto run = env("GITHUB_RUN_ID");
  const auto repository = env("GITHUB_REPOSITORY");
  if (!run || !repository) return "";
  return fmt::format("{}/{}/actions/runs/{}",
                     env("GITHUB_SERVER_URL").value_or("https://github.com"), *repository, *run);
}

std::string azureJob(const Environment& env) {
  const auto server = env("SYSTEM_COLLECTIONURI");
  const auto project = env("SYSTEM_TEAMPROJECT");
  const auto build = env("BUILD_BUILDID");
  if (!server || !project || !build) return "";
  return fmt::format("{}{}/_build/results?buildId={}", *server, *project, *build);
}

std::string ciJob(const Environment& env) {
  if (std::string job = gitHubJob(env); !job.empty()) return job;
  if (std::string job = azureJob(env); !job.empty()) return job;
  constexpr std::array kJobVariables = {"CI_JOB_URL",       "BUILD_URL",     "BUILDKITE_BUILD_URL",
                                        "CIRCLE_BUILD_URL", "CI_BUILD_LINK", "DRONE_BUILD_LINK",
                                        "CI_PIPELINE_URL",  "BUILD_NUMBER"};
  for (const char* name : kJobVariables)
    if (auto value = env(name); value && !value->empty()) return *value;
  return "";
}

// The URL of a clone may contain the job's token.
std::string withoutCredentials(std::string url) {
  const size_t scheme = url.find("://");
  const size_t at = url.rfind('@');
  if (scheme != std::string::npos && at != std::string::npos && at > scheme)
    url.erase(scheme + 3, at - scheme - 2);
  return url;
}

// A person's shell may name a repository too, as in a GitHub codespace.
std::string ciRepository(const Environment& env, const std::string& job) {
  if (job.empty() && env("CI").value_or("").empty()) return "";
  if (const auto name = env("GITHUB_REPOSITORY"); name && !name->empty())
    return fmt::format("{}/{}", env("GITHUB_SERVER_URL").value_or("https://github.com"), *name);
  if (const size_t end = job.find("/-/jobs/"); end != std::string::npos) return job.substr(0, end);
  for (const char* name : {"CI_PROJECT_URL", "CI_PROJECT_PATH", "BUILD_REPOSITORY_URI",
                           "BUILDKITE_REPO", "CIRCLE_REPOSITORY_URL", "CI_REPO_URL", "CI_REPO",
                           "DRONE_REPO", "BITBUCKET_REPO_FULL_NAME", "TRAVIS_REPO_SLUG", "GIT_URL"})
    if (const auto value = env(name); value && !value->empty()) return withoutCredentials(*value);
  // With its GitHub App or with GitLab, CircleCI sets no URL of the repository.
  if (const auto id = env("CIRCLE_PROJECT_ID"); id && !id->empty()) return "circleci:" + *id;
  return "";
}

// "pid:[4026531836]"
std::string pidNamespace() {
  char name[64] = "";
  return ::readlink("/proc/self/ns/pid", name, sizeof name - 1) > 0 ? name : "unknown";
}

std::string firstLine(std::string text) { return text.substr(0, text.find('\n')); }

}  // namespace

std::string Identity::text() const {
  const std::string person = fmt::format("{}@{}", login, machine);
  return ci_job.empty() ? person : fmt::format("{} ({})", person, ci_job);
}

bool Identity::operator==(const Identity& other) const {
  const auto stored = [](const Identity& of) {
    return std::tie(of.login, of.machine, of.boot_id, of.pid, of.ci_job, of.term);
  };
  return stored(*this) == stored(other);
}

Identity currentIdentity(const Environment& env) {
  Identity identity;
  identity.login = loginName(env);
  identity.machine = hostName();
  identity.boot_id =
      firstLine(readFile("/proc/sys/kernel/random/boot_id", 1024).value_or("unknown")) + " " +
      pidNamespace();
  identity.pid = ::getpid();
  identity.ci_job = ciJob(env);
  identity.pipeline = ciRepository(env, identity.ci_job);
  return identity;
}

Identity currentIdentity() {
  return currentIdentity([](const char* name) -> std::optional<std::string> {
    const char* value = ::getenv(name);
    return value ? std::optional<std::string>(value) : std::nullopt;
  });
}

}  // namespace cctl::ops
