#include "shim/launch/sandbox_plan.h"

#include <algorithm>
#include <array>
#include <set>

#include "base/split.h"
#include "model/core/account_paths.h"
#include "shim/storage/mount_table.h"

namespace cctl::shim {
namespace {

constexpr std::array kHomeDirs{"/home", "/root", "/run/user"};

bool isAtOrBelow(const std::string& path, const std::string& dir) {
  return path == dir || isBelow(path, dir);
}

class SandboxPlanner {
 public:
  SandboxPlanner(const protocol::GenerationSpec& spec, const SandboxFacts& facts)
      : spec_(spec),
        facts_(facts),
        plan_{.is_strict = spec.sandbox == Sandbox::kStrict, .host_mounts = facts.host_mounts} {}

  SandboxPlan plan() {
    for (const std::string& path : facts_.proc_mounts)
      plan_.mounts.push_back({.source = path, .base = path, .is_optional = true});
    replaceTemporaryDirs();
    if (plan_.is_strict)
      for (const char* dir : kHomeDirs) cover(dir);
    for (const std::string& root : std::set{facts_.root, facts_.real_root})
      if (!replacedAbove(root).empty()) show({root, root, plan_.is_strict});
    if (plan_.is_strict) hideOtherServices();
    makeCoreDir();
    // A mount must follow the one in which it lies.
    std::vector<HostMount> mounts = spec_.openings.mounts;
    std::ranges::sort(mounts, {}, &HostMount::inside);
    for (const HostMount& mount : mounts) show(mount);
    return std::move(plan_);
  }

 private:
  // The innermost directory that no longer is the host's, and that has `path`; or nothing.
  std::string replacedAbove(const std::string& path) const {
    std::string found;
    for (const std::string& dir : replaced_)
      if (isAtOrBelow(path, dir) && dir.size() > found.size()) found = dir;
    return found;
  }

  // The mount point is created only in a replaced directory, so the host stays as it is.
  SandboxMount mountAt(const std::string& path) const {
    SandboxMount mount{.base = replacedAbove(path)};
    if (mount.base.empty()) mount.base = path;
    for (const std::string_view name :
         splitAt(std::string_view(path).substr(mount.base.size()), "/"))
      if (!name.empty()) mount.below.emplace_back(name);
    return mount;
  }

  void show(const HostMount& wanted, bool is_optional = false) {
    if (wanted.host == wanted.inside && !wanted.read_only && !plan_.is_strict &&
        replacedAbove(wanted.inside).empty())
      return;
    SandboxMount mount = mountAt(wanted.inside);
    mount.source = wanted.host;
    mount.read_only = wanted.read_only;
    mount.is_optional = is_optional;
    plan_.mounts.push_back(std::move(mount));
  }

  void cover(const std::string& dir) {
    plan_.mounts.push_back({.kind = SandboxMount::Kind::kCover, .base = dir, .is_optional = true});
    replaced_.insert(dir);
  }

  void replaceTemporaryDirs() {
    for (const auto& [inside, own] : facts_.private_dirs) {
      if (std::ranges::contains(spec_.openings.mounts, inside, &HostMount::inside)) continue;
      plan_.mounts.push_back({.source = own, .base = inside, .is_optional = inside != "/tmp"});
      replaced_.insert(inside);
    }
  }

  // A service's directory is one mount, so that a file can be renamed from `tmp_dir` into the data.
  // Its releases belong to root.
  void hideOtherServices() {
    const std::string& root = facts_.root;
    for (const auto& dir :
         {paths::servicesDir, paths::commandsDir, paths::containersDir, paths::sharedImagesDir})
      cover(dir(root));
    std::set own{paths::serviceDir(root, spec_.service), facts_.private_dirs.at("/tmp"),
                 paths::serviceCommandsDir(root, spec_.service)};
    if (!spec_.data_of.empty()) own.insert(paths::dataDir(root, spec_.data_of, 0));
    for (const std::string& dir : own) show({dir, dir}, /*is_optional=*/true);
  }

  // The kernel writes a core with the view of the process that has crashed.
  void makeCoreDir() {
    const std::string& dir = facts_.core_dir;
    if (dir.empty() || dir == "/" || isAtOrBelow(facts_.root, dir)) return;
    if (pathOutsideSandbox(facts_.private_dirs, dir).empty())
      return show({dir, dir}, /*is_optional=*/true);
    plan_.mounts.push_back(mountAt(dir));
    plan_.mounts.back().kind = SandboxMount::Kind::kDirectory;
  }

  const protocol::GenerationSpec& spec_;
  const SandboxFacts& facts_;
  SandboxPlan plan_;
  std::set<std::string> replaced_;
};

}  // namespace

Result<SandboxPlan> planSandbox(const protocol::GenerationSpec& spec, const SandboxFacts& facts) {
  SandboxPlan plan = SandboxPlanner(spec, facts).plan();
  if (plan.mounts.size() > SandboxPlan::kMostMounts)
    return fail(Code::kBadInput, "its sandbox needs {} mounts, and the limit is {}",
                plan.mounts.size(), SandboxPlan::kMostMounts);
  return plan;
}

std::string pathOutsideSandbox(const PrivateDirs& dirs, const std::string& path) {
  for (const auto& [inside, own] : dirs)
    if (isAtOrBelow(path, inside)) return own + path.substr(inside.size());
  return "";
}

}  // namespace cctl::shim
