#include "ops/artifacts/host_check.h"

#include <tuple>

#include "model/core/host_paths.h"
#include "model/core/image_layout.h"
#include "release/image/host_needs.h"
#include "release/needs.h"
#include "release/tree_check.h"
#include "transport/shell_quote.h"

namespace cctl::ops {
namespace {

constexpr char kNeedsUseradd[] =
    "`user: auto` needs useradd: install the package passwd or shadow-utils, or name a `user`";

// The words of the commands that every instance runs.
std::vector<std::string> commandWords(const Manifest& manifest) {
  std::vector<std::string> words;
  words.reserve(manifest.run.size());
  for (const TemplateText& word : manifest.run) words.push_back(word.text);
  const auto& live = manifest.health.live;
  for (const Probe* probe : {&manifest.health.ready, live ? &live->probe : nullptr})
    if (const auto* exec = std::get_if<ExecProbe>(probe))
      for (const TemplateText& word : exec->argv) words.push_back(word.text);
  return words;
}

std::string libraryPathOf(const Manifest& manifest) {
  const auto found = manifest.env.find("LD_LIBRARY_PATH");
  return found == manifest.env.end() ? "" : found->second.text;
}

std::string missingUserText(const std::string& user) {
  const bool is_id = user.find_first_not_of("0123456789") == std::string::npos;
  return fmt::format(
      "the host has no user {} in /etc/passwd or NSS: make it there, or name another in the "
      "manifest",
      is_id ? "with the id " + user : "\"" + user + "\"");
}

}  // namespace

Result<release::ProbedHost> runFactsScript(HostConnection& host,
                                           const std::vector<std::string>& names,
                                           const CancelToken* cancel) {
  ssh::ExecRequest request;
  request.command = ssh::shScript(release::hostFactsScript(), names);
  const auto result = host.exec(request, Deadline::in(kRequestTimeout), cancel);
  if (!result && result.error().code == Code::kTimeout)
    return fail(Code::kUnreachable, "{}: was reached, and gives no answer any more", host.name);
  if (!result) return fail(result.error());
  auto probed = release::parseProbedHost(result->out);
  if (!probed) return fail(probed.error().context(host.name.str()));
  return probed;
}

bool isUnknownRequest(const HostConnection& host, const Error& error) {
  return host.bare || error.code == Code::kBadInput;
}

release::ProbedHost toProbedHost(const protocol::HostFactsReply& facts) {
  release::ProbedHost host;
  std::set<std::string> libraries;
  std::set<std::string> executables;
  std::map<std::string, bool> defines;
  for (const std::string& name : facts.found) {
    if (name.starts_with("user:"))
      host.users.insert(name.substr(5));
    else if (name.starts_with("path:"))
      host.paths.insert(name.substr(5));
    else if (name.starts_with("defines:") || name.starts_with("lacks:"))
      defines[name.substr(name.find(':') + 1)] = name.starts_with("defines:");
    else
      (name.starts_with('/') ? executables : libraries).insert(name);
  }
  host.facts = {facts.machine, std::nullopt, std::move(libraries), std::move(executables),
                std::move(defines)};
  if (!facts.glibc.empty()) host.facts.glibc = facts.glibc;
  return host;
}

Result<release::ProbedHost> askFacts(HostConnection& host, const std::vector<std::string>& names,
                                     const CancelToken* cancel) {
  const auto facts = host.shim->call<protocol::HostFactsReply>(
      protocol::HostFactsRequest{names}, Deadline::in(kRequestTimeout), cancel);
  if (facts) return toProbedHost(*facts);
  if (!isUnknownRequest(host, facts.error())) return fail(facts.error());
  return runFactsScript(host, names, cancel);
}

HostCheck::HostCheck(const ReleaseInfo& release, const Manifest& manifest)
    : release_(release),
      user_(manifest.hostUser()),
      elf_in_use_(release::elfFilesInUse(release, commandWords(manifest))),
      libraries_(release, libraryPathOf(manifest)),
      requirements_(manifest.container
                        ? release::containerRequirements(*manifest.container)
                        : release::hostRequirements(release, manifest.run.front().text,
                                                    manifest.env.contains("PATH"))),
      // The store has refused every release for which releaseNeeds() fails.
      names_(
          release::factsToProbe(release::releaseNeeds(release).value_or(release::ReleaseNeeds{}))) {
  std::set<std::string> versions;
  for (const ElfNeeds& elf : release.elf)
    versions.insert(elf.glibc_versions.begin(), elf.glibc_versions.end());
  for (const std::string& version : versions)
    for (const char* question : {"defines:", "lacks:"}) names_.push_back(question + version);
  names_.append_range(libraries_.factNames());
  if (!user_.empty()) names_.push_back("user:" + user_);
  if (manifest.hasAutoAccount())
    requirements_.push_back(
        {release::Requirement::Kind::kProgram, release::inDefaultPath("useradd"), kNeedsUseradd});
  for (const release::Requirement& requirement : requirements_)
    for (std::string& name : requirement.factNames()) names_.push_back(std::move(name));
}

release::Fit HostCheck::fitOf(const release::ProbedHost& host) const {
  const auto fields = [](const release::ProbedHost& one) {
    const HostFacts& of = one.facts;
    return std::tie(of.machine, of.glibc, of.libraries, of.interpreters, of.defines, one.paths);
  };
  const std::lock_guard lock(mutex_);
  if (!last_host_ || fields(*last_host_) != fields(host)) {
    last_fit_ = release::judgeFit(libraries_.withoutFound(release_, host.paths, elf_in_use_),
                                  elf_in_use_, host.facts);
    last_host_ = host;
  }
  return last_fit_;
}

Result<std::string> HostCheck::judge(const HostConnection& host,
                                     const release::ProbedHost& probed) const {
  release::Fit fit = fitOf(probed);
  Code code = Code::kRefused;
  const std::string release_dir =
      paths::releaseDir(host.root, release_.service.str(), release_.version.str());
  for (const release::Requirement& requirement : requirements_) {
    if (requirement.isMetBy(probed, release_dir)) continue;
    if (requirement.problem == kNeedsUseradd && host.hello.uid != 0) continue;  // it creates none
    fit.problems.push_back(requirement.problem);
    // The same code as for a missing program with a directory (checkProgram).
    if (requirement.kind == release::Requirement::Kind::kProgram) code = Code::kBadInput;
  }
  if (imageArchitectureOf(release_.files) != nullptr && host.hello.uid != 0)
    fit.problems.emplace_back(
        "an image needs a shim that runs as root: bootstrap the host with `become: sudo`");
  if (!user_.empty() && !probed.users.contains(user_))
    fit.problems.push_back(missingUserText(user_));
  if (!fit.problems.empty())
    return fail(code, "{}: {} {} cannot run there:\n  {}", host.name, release_.service,
                release_.version, fmt::join(fit.problems, "\n  "));
  if (fit.warnings.empty()) return std::string();
  return fmt::format(
      "{} {} has files that cannot run on this host, which matters only if the service uses "
      "them: {}",
      release_.service, release_.version, release::firstFew(fit.warnings, 3));
}

}  // namespace cctl::ops
