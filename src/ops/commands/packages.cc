#include "ops/commands/packages.h"

#include <algorithm>

#include "model/place/placement.h"
#include "ops/artifacts/host_check.h"
#include "release/image/host_needs.h"
#include "transport/shell_quote.h"

namespace cctl::ops {
namespace {

constexpr std::chrono::minutes kLongestPackageInstall{30};
constexpr size_t kShownInstallOutput = 1'000;

// Repeats apt-get for ten minutes while another holds a lock, as at a cloud host's first boot. Its
// own timeout covers only dpkg's lock, and not those of the lists and the downloads.
constexpr char kPatientApt[] = R"sh(
export LC_ALL=C
end=$(($(date +%s) + 600))
patient_apt() {
  until said=$(apt-get -o Acquire::http::Timeout=20 -o Acquire::Retries=1 "$@" 2>&1); do
    case $said in *"Could not get lock"*) [ "$(date +%s)" -lt $end ] && sleep 2 && continue ;; esac
    printf '%s\n' "$said"
    return 1
  done
  printf '%s\n' "$said"
}
)sh";

// `update` fails if any one source does, which need not be the source of these packages.
std::string aptCommand(const std::set<std::string>& names, std::string_view apt) {
  return fmt::format(
      "{0} update; {0} -o DPkg::Lock::Timeout=300 --no-install-recommends install -y {1}", apt,
      fmt::join(names, " "));
}

// Red Hat 10 has crun, but no runc.
std::string dnfCommand(std::set<std::string> names) {
  constexpr char kInstall[] =
      "dnf --setopt=install_weak_deps=0 '--setopt=*.skip_if_unavailable=1' install -y";
  std::vector<std::string> commands;
  if (names.erase("sqlite3") > 0) names.insert("sqlite");
  if (names.erase("runc") > 0) commands.push_back(fmt::format("{0} runc || {0} crun", kInstall));
  if (!names.empty()) commands.push_back(fmt::format("{} {}", kInstall, fmt::join(names, " ")));
  return fmt::format("{}", fmt::join(commands, " && "));
}

release::Requirement packagedProgram(const char* name, const char* package) {
  return {.kind = release::Requirement::Kind::kProgram,
          .paths = release::inDefaultPath(name),
          .package = package};
}

std::vector<release::Requirement> packagesOf(const Inventory& inventory, const Manifest& manifest,
                                             const Host& host, PackageWish wish) {
  std::vector<release::Requirement> needs;
  if (manifest.container) needs = release::containerRequirements(*manifest.container);
  std::erase_if(needs, [](const release::Requirement& one) { return one.package.empty(); });
  if (inventory.isIngress(manifest.service))
    needs.push_back(packagedProgram(kIngressProgram, "haproxy"));
  if (manifest.backup) needs.push_back(packagedProgram("restic", "restic"));
  if (wish == PackageWish::kAlsoUseful && manifest.backup && manifest.backup->dump.empty())
    needs.push_back(packagedProgram("sqlite3", "sqlite3"));
  const bool has_root_shim = host.ssh.user == "root" || host.ssh.become == Become::kSudo;
  if (manifest.hasAutoAccount() && (!manifest.has_default_user || has_root_shim))
    needs.push_back(packagedProgram("useradd", "passwd"));
  return needs;
}

}  // namespace

std::string MissingPackages::installCommand() const {
  return manager == "dnf" ? dnfCommand(names) : aptCommand(names, "apt-get");
}

std::string MissingPackages::sourceAdvice() const {
  if (manager != "dnf" || !names.contains("restic")) return "";
  return "\n  Except on Fedora, restic comes from EPEL. Enable that first, as with 'dnf install -y "
         "epel-release' on AlmaLinux and Rocky Linux.";
}

Result<MissingPackages> findMissingPackages(HostPool& hosts, const HostName& host,
                                            PackageWish wish) {
  const Inventory& inventory = hosts.inventory();
  std::multimap<ServiceName, release::Requirement> needs;
  for (const auto& [name, manifest] : inventory.services)
    for (release::Requirement& one :
         packagesOf(inventory, manifest, inventory.hosts.at(host), wish))
      if (std::ranges::count(eligibleHosts(inventory, manifest), host) > 0)
        needs.emplace(name, std::move(one));
  MissingPackages missing;
  if (needs.empty()) return missing;

  const std::vector managers{packagedProgram("dnf", "dnf"), packagedProgram("apt-get", "apt-get")};
  std::set<std::string> paths;
  for (const auto& one : managers) paths.insert(one.paths.begin(), one.paths.end());
  for (const auto& [name, one] : needs) paths.insert(one.paths.begin(), one.paths.end());
  hosts.begin({host}, Need::kSession);
  CCTL_TRY(HostConnection * connection, hosts.awaitSession(host));
  const auto ask = connection->shim && !connection->bare ? askFacts : runFactsScript;
  CCTL_TRY(const release::ProbedHost probed,
           ask(*connection, {paths.begin(), paths.end()}, hosts.cancel()));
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
  CCTL_TRY(HostConnection * connection, hosts.awaitSession(host));
  const bool is_root = connection->linkInfo().user == "root";
  if (!is_root && hosts.inventory().hosts.at(host).ssh.become == Become::kNone)
    return fail(Code::kFailed, "{}: installing {} needs root; set `ssh: {{become: sudo}}`", host,
                names);
  hosts.events().step(host.str(), "installing " + names);
  ssh::ExecRequest request;
  request.command = ssh::shScript(
      fmt::format(R"({}env DEBIAN_FRONTEND=noninteractive sh -c "$1" </dev/null 2>&1)",
                  is_root ? "" : "sudo -n "),
      {missing.manager == "dnf" ? dnfCommand(missing.names)
                                : kPatientApt + aptCommand(missing.names, "patient_apt")});
  CCTL_TRY(const ssh::ExecResult result,
           connection->exec(request, Deadline::in(kLongestPackageInstall), hosts.cancel()));
  CCTL_TRY(const MissingPackages left, findMissingPackages(hosts, host));
  if (result.exit_status == 0 && left.names.empty()) return {};
  return fail(
      Code::kFailed, "{}: {} did not install {}:\n{}{}", host, missing.manager, names,
      result.out.substr(result.out.size() - std::min(result.out.size(), kShownInstallOutput)),
      left.sourceAdvice());
}

}  // namespace cctl::ops
