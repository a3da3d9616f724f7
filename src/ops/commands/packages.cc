#include "ops/commands/packages.h"

#include <algorithm>

#include "model/plan/placement.h"
#include "ops/artifacts/host_check.h"
#include "release/image/host_needs.h"
#include "transport/shell_quote.h"

namespace cctl::ops {
namespace {

constexpr std::chrono::minutes kLongestPackageInstall{30};
constexpr size_t kShownInstallOutput = 1'000;

release::Requirement packagedProgram(const char* name, const char* package) {
  return {.kind = release::Requirement::Kind::kProgram,
          .paths = release::inDefaultPath(name),
          .package = package};
}

std::vector<release::Requirement> packagesOf(const Inventory& inventory, const Manifest& manifest) {
  std::vector<release::Requirement> needs;
  if (manifest.container) needs = release::containerRequirements(*manifest.container);
  std::erase_if(needs, [](const release::Requirement& one) { return one.package.empty(); });
  if (inventory.isIngress(manifest.service))
    needs.push_back(packagedProgram(kIngressProgram, "haproxy"));
  if (manifest.backup) needs.push_back(packagedProgram("restic", "restic"));
  if (manifest.hasAutoAccount()) needs.push_back(packagedProgram("useradd", "passwd"));
  return needs;
}

}  // namespace

// A new cloud host may still run its first upgrade, which holds dpkg's lock.
std::string MissingPackages::installCommand() const {
  return fmt::format(
      "{} install -y {}",
      manager == "dnf" ? "dnf" : "apt-get update && apt-get -o DPkg::Lock::Timeout=300",
      fmt::join(names, " "));
}

Result<MissingPackages> findMissingPackages(HostPool& hosts, const HostName& host) {
  const Inventory& inventory = hosts.inventory();
  std::multimap<ServiceName, release::Requirement> needs;
  for (const auto& [name, manifest] : inventory.services)
    for (release::Requirement& one : packagesOf(inventory, manifest))
      if (std::ranges::count(eligibleHosts(inventory, manifest), host) > 0)
        needs.emplace(name, std::move(one));
  MissingPackages missing;
  if (needs.empty()) return missing;

  const std::vector managers{packagedProgram("dnf", "dnf"), packagedProgram("apt-get", "apt-get")};
  std::set<std::string> paths;
  for (const auto& one : managers) paths.insert(one.paths.begin(), one.paths.end());
  for (const auto& [name, one] : needs) paths.insert(one.paths.begin(), one.paths.end());
  hosts.begin({host}, Need::kSession);
  CCTL_TRY(HostConnection * connection, hosts.await(host));
  CCTL_TRY(const release::ProbedHost probed,
           runFactsScript(*connection, {paths.begin(), paths.end()}, hosts.cancel()));
  const auto has = [&](const release::Requirement& one) {
    const auto& found = probed.facts.interpreters;
    return found && std::ranges::find_first_of(one.paths, *found) != one.paths.end();
  };
  for (const auto& one : managers)
    if (has(one)) missing.manager = one.package;
  for (const auto& [name, one] : needs) {
    if (has(one)) continue;
    missing.names.insert(one.package == "passwd" && missing.manager == "dnf" ? "shadow-utils"
                                                                             : one.package);
    missing.needed_by.insert(name);
  }
  return missing;
}

Result<void> installPackages(HostPool& hosts, const HostName& host,
                             const MissingPackages& missing) {
  const std::string names = fmt::format("{}", fmt::join(missing.names, ", "));
  if (missing.manager.empty())
    return fail(Code::kFailed, "{} has neither apt-get nor dnf; install {} yourself", host, names);
  CCTL_TRY(HostConnection * connection, hosts.await(host));
  const bool is_root = connection->linkInfo().user == "root";
  if (!is_root && hosts.inventory().hosts.at(host).ssh.become != Become::kSudo)
    return fail(Code::kFailed, "{}: installing {} needs root; set `ssh: {{become: sudo}}`", host,
                names);
  hosts.events().step(host.str(), "installing " + names);
  ssh::ExecRequest request;
  request.command = ssh::shScript(
      fmt::format(R"({}env DEBIAN_FRONTEND=noninteractive sh -c "$1" </dev/null 2>&1)",
                  is_root ? "" : "sudo -n "),
      {missing.installCommand()});
  CCTL_TRY(const ssh::ExecResult result,
           connection->exec(request, Deadline::in(kLongestPackageInstall), hosts.cancel()));
  CCTL_TRY(const MissingPackages left, findMissingPackages(hosts, host));
  if (result.exit_status == 0 && left.names.empty()) return {};
  return fail(
      Code::kFailed, "{}: {} did not install {}:\n{}", host, missing.manager, names,
      result.out.substr(result.out.size() - std::min(result.out.size(), kShownInstallOutput)));
}

}  // namespace cctl::ops
