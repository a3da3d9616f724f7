#include "release/requirements.h"

#include <algorithm>
#include <set>

#include "model/core/release_tree.h"
#include "model/core/route.h"

namespace cctl::release {
namespace {

void requireLinkTargets(const ReleaseInfo& release, std::vector<Requirement>& required) {
  std::set<std::string> seen;
  for (const FileEntry& file : release.files)
    if (file.link_target.starts_with('/') && seen.insert(file.link_target).second)
      required.push_back({Requirement::Kind::kLinkTarget,
                          {file.link_target},
                          fmt::format("{} links to {}, which does not exist on the host: create or "
                                      "install it there",
                                      file.path, file.link_target)});
}

void requireInterpreter(const ScriptNeeds& script, bool sets_path,
                        std::vector<Requirement>& required) {
  const auto require = [&](const std::string& name, std::vector<std::string> paths) {
    required.push_back({Requirement::Kind::kInterpreter, std::move(paths),
                        fmt::format("{} needs the interpreter {}, which the host does not have: "
                                    "install it, or put another one first in `run`",
                                    script.path, name)});
  };
  // checkFit() covers the interpreters of entry points.
  if (script.interpreter.starts_with('/') && !isEntryPoint(script.path))
    require(script.interpreter, {script.interpreter});
  const std::string& name = script.argument;
  const bool is_bare =
      !name.empty() && name[0] != '-' && name.find_first_of(" \t/=") == std::string::npos;
  if (script.interpreter.ends_with("/env") && is_bare && !sets_path)
    require(name, inDefaultPath(name));
}

}  // namespace

std::vector<std::string> inDefaultPath(const std::string& name) {
  std::vector<std::string> paths;
  for (const char* directory :
       {"/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"})
    paths.push_back(fmt::format("{}/{}", directory, name));
  return paths;
}

std::vector<std::string> Requirement::factNames() const {
  std::vector<std::string> names = paths;
  if (kind == Kind::kLinkTarget)
    for (std::string& name : names) name.insert(0, "path:");
  return names;
}

bool Requirement::isMetBy(const ProbedHost& host, const std::string& release_dir) const {
  return std::any_of(paths.begin(), paths.end(), [&](const std::string& path) {
    if ((path + "/").starts_with(release_dir + "/")) return true;
    if (kind == Kind::kLinkTarget) return host.paths.contains(path);
    return !host.facts.interpreters || host.facts.interpreters->contains(path);
  });
}

bool isLookedUpInPath(const ReleaseInfo& release, const std::string& program) {
  return !program.contains('/') && !program.contains("{{") &&
         std::none_of(release.files.begin(), release.files.end(),
                      [&](const FileEntry& file) { return file.path == program; });
}

std::vector<Requirement> hostRequirements(const ReleaseInfo& release, std::string program,
                                          bool sets_path) {
  std::vector<Requirement> required;
  requireLinkTargets(release, required);
  if (release.service.str() == kIngressService && program == kIngressProgram)
    required.push_back({Requirement::Kind::kProgram, inDefaultPath(program),
                        fmt::format("the ingress needs HAProxy: {}", kInstallIngressProgram)});
  else if (isLookedUpInPath(release, program) && !sets_path)
    required.push_back({Requirement::Kind::kProgram, inDefaultPath(program),
                        fmt::format("`run` names {}, which is neither in the release nor in the "
                                    "host's PATH: install it, or correct `run`",
                                    program)});
  if (release.scripts.empty()) return required;
  if (constexpr std::string_view kPrefix = "{{release_dir}}/"; program.starts_with(kPrefix))
    program.erase(0, kPrefix.size());
  const std::string path = resolveLinks(release.files, {program}).front();
  for (const ScriptNeeds& script : release.scripts)
    if (script.path == path) requireInterpreter(script, sets_path, required);
  return required;
}

}  // namespace cctl::release
