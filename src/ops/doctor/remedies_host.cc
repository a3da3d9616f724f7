#include "ops/doctor/remedies_host.h"

#include <fmt/ranges.h>

#include "model/config/master_service.h"
#include "ops/advice/remedies_fixed.h"
#include "ops/doctor/core_dump_command.h"
#include "protocol/boot_hook.h"

namespace cctl::ops {
namespace {

NextStep onlyAfter(std::string condition, NextStep step) {
  step.do_first = std::move(condition);
  return step;
}

NextStep installShimStep(const HostName& host) {
  return commandStep("Install the shim", "bootstrap " + host.str());
}

NextStep reinstallShimStep(const HostName& host) {
  return commandStep("Install the shim again", fmt::format("bootstrap {} --force", host));
}

// For an error whose own message says how to correct it.
Remedies correctAndExamine(const HostName& host) {
  return {onlyAfter("correct that", stepOf(Remedy::kExamineHost, host.str()))};
}

Remedies bySysctl(const std::string& setting) {
  return byHand(fmt::format("sysctl -w {}, and put it into /etc/sysctl.d", setting));
}

Remedies forUnreachableHost(const Finding& finding) {
  const NextStep ping = commandStep("Connect again", "-v ping -l " + finding.host.str());
  if (finding.cause == Cause::kSshLoginFailed)
    return {onlyAfter("check the host's key and your login", ping)};
  Remedies steps = {onlyAfter("check that the host is up and that `ssh` reaches it", ping)};
  if (finding.cause == Cause::kShimSilent)
    steps.push_back(onlyAfter("kill -9 it there", commandStep("Replace a shim that hangs",
                                                              "status -l " + finding.host.str())));
  return steps;
}

Remedies forFullDisk(const Finding& finding, const std::string& instruction) {
  // The finding has a path only for a file system other than ROOT's, where pruning releases would
  // not help.
  if (!finding.detail.empty()) return byHand(instruction);
  return byHand(instruction +
                "; `clusterctl release prune --keep 2` removes old releases, and `keep_releases` "
                "in cluster.yaml limits them");
}

Remedies forPipedCores(const Finding& finding) {
  if (finding.detail.contains("systemd-coredump"))
    return {commandStep("Get a core", coreDumpCommand(finding.host.str(), "PID"))};
  if (finding.detail.contains("apport"))
    return byHand(
        "look in /var/lib/apport/coredump there, or: systemctl disable --now apport; sysctl -w "
        "kernel.core_pattern=core.%p");
  return byHand("look where that program puts them");
}

Remedies forMissingUser(const std::string& user) {
  // A numeric user needs other advice, because `useradd 4711` would create a user of that name.
  const bool is_id = user.find_first_not_of("0123456789") == std::string::npos;
  return byHand(
      fmt::format("create it there (useradd --system {}), or name another in the manifest",
                  is_id ? fmt::format("--uid {} NAME", user) : user));
}

}  // namespace

Remedies byHand(std::string instruction) {
  return {{.label = "Repair it", .command = "", .do_first = std::move(instruction)}};
}

NextStep regainQuorumStep() {
  return onlyAfter("bring the members back", stepOf(Remedy::kSeeRegistry));
}

Remedies forMemberDisk(const HostName& host) {
  return {
      onlyAfter("make room on its disk, or repair it", stepOf(Remedy::kExamineHost, host.str()))};
}

Remedies forWipedMember(const HostName& host, bool has_quorum) {
  if (!has_quorum) return {stepOf(Remedy::kSeeRegistry)};
  return {commandStep("Readmit it", "registry members replace " + host.str())};
}

Remedies forFinding(const Inventory& inventory, const Finding& finding) {
  if (!finding.next.empty()) return finding.next;
  const HostName& host = finding.host;
  switch (finding.trouble) {
    case Trouble::kUnreachable:
      return forUnreachableHost(finding);
    case Trouble::kNoShim:
      if (finding.cause != Cause::kShimUnusable) return {installShimStep(host)};
      return {installShimStep(host),
              onlyAfter("check that one runs and does not answer", reinstallShimStep(host))};
    case Trouble::kOldShim:
    case Trouble::kBrokenLink:
    case Trouble::kNotRoot:
      return {installShimStep(host)};
    case Trouble::kShimRefuses:
    case Trouble::kLogoutRisk:
      return correctAndExamine(host);
    case Trouble::kRegistryLost:
      return byHand(
          "bring the members' disks back, or else deploy each service again "
          "(docs/registry.md)");
    case Trouble::kNoRegistry:
    case Trouble::kOtherDisk:
    case Trouble::kEtcd:
      return {stepOf(Remedy::kSeeRegistry)};
    case Trouble::kQuorumInOneDomain:
      return byHand("move a member elsewhere: clusterctl registry members replace OLD NEW");
    case Trouble::kNoQuorum:
      return {regainQuorumStep(), onlyAfter("make sure that a majority is lost for good",
                                            commandStep("Continue with the survivors",
                                                        "registry recover", Aim::kGiveUpData))};
    case Trouble::kOtherMembers:
      return byHand(
          "revert registry.hosts, or change the members: clusterctl registry members replace");
    case Trouble::kMembersChanging:
      return {onlyAfter("check that no command is changing them now", stepOf(Remedy::kSync))};
    case Trouble::kBadBootHook:
      if (finding.detail == protocol::kCronDoesNotRun)
        return byHand("start cron there, and have it started at boot");
      [[fallthrough]];
    case Trouble::kNoBootHook:
      return {reinstallShimStep(host)};
    case Trouble::kDiskFull:
      return forFullDisk(
          finding,
          "make room, or enlarge the disk; `clusterctl data list` shows old copies of data");
    case Trouble::kInodesFull:
      return forFullDisk(finding, "remove small files that nobody needs");
    case Trouble::kClockAhead:
    case Trouble::kClockBehind:
      return byHand(fmt::format(
          "let both follow NTP; `clusterctl exec {} -- timedatectl` says whether it does", host));
    case Trouble::kCoresLost:
      return bySysctl("kernel.core_pattern=core.%p");
    case Trouble::kCoresOverwritten:
      return bySysctl("kernel.core_uses_pid=1");
    case Trouble::kCoresPiped:
      return forPipedCores(finding);
    case Trouble::kCoresLimited:
      return byHand(
          "raise it for the login (limits.conf) or the shim's unit (LimitCORE=infinity), and "
          "restart the shim, not through sudo, which sets it to 0");
    case Trouble::kCollectorLimit:
      if (finding.detail == "apport") return byHand("set `limits: {core: unlimited}`");
      return byHand(
          "put Storage=external, ProcessSizeMax=32G and ExternalSizeMax=32G under [Coredump] in "
          "/etc/systemd/coredump.conf.d/clusterctl.conf there");
    case Trouble::kPortsOverlap:
    case Trouble::kFixedPortOverlap:
      return bySysctl("net.ipv4.ip_local_reserved_ports=" + finding.detail);
    case Trouble::kReplacedLibrary:
      if (finding.names.front().starts_with(fmt::format("{}/", kMasterService)))
        return byHand(fmt::format("run `clusterctl stop {0}`, and then `clusterctl start {0}`",
                                  finding.names.front()));
      return {commandStep("Restart it", "restart " + finding.names.front())};
    case Trouble::kRemoveIpc:
      return byHand(fmt::format(
          "run `loginctl enable-linger {}` there as root, or set `user: auto`", finding.detail));
    case Trouble::kSwapped:
      return byHand("raise limits.memory, or turn swap off there (swapoff -a, and /etc/fstab)");
    case Trouble::kFapolicyd:
      return byHand(fmt::format(
          "put `allow perm=any all : dir={}/` into /etc/fapolicyd/rules.d/25-clusterctl.rules "
          "there{}, and run `fagenrules --load`",
          inventory.root,
          inventory.root.starts_with('~') ? ", with the home directory for ~" : ""));
    case Trouble::kNoSandbox:
      return byHand(
          "run the shim as root (become: sudo) on a host that allows mount namespaces, or write "
          "`sandbox: off`");
    case Trouble::kLimitsIgnored:
      return byHand("run the shim as root (become: sudo) under systemd, or remove the limits");
    case Trouble::kLimitTooHigh:
      return byHand(
          "raise it for the login (limits.conf) or the shim's unit and restart the shim, or ask "
          "for less");
    case Trouble::kTooManyFiles:
      return byHand(
          "raise the hard limit (sysctl fs.nr_open, limits.conf for logins), or ask for fewer");
    case Trouble::kCannotBecome:
      return {onlyAfter("set `become: sudo`, which keeps its services and data",
                        installShimStep(host))};
    case Trouble::kNoUser:
      return forMissingUser(finding.detail);
    case Trouble::kNoProxy:
      return byHand(kInstallIngressProgram);
    case Trouble::kProxyFlaw:
      return byHand("upgrade HAProxy");
    case Trouble::kNoRestic:
      return byHand("install the package restic");
    case Trouble::kNoBackup:
      return byHand("set `backup` in the manifest (docs/recipes/backup.md), or `backup: false`");
    case Trouble::kEmptyBackup:
      return byHand(
          fmt::format("once it has data, run `{}` and `{}`; if it has some, check where it writes, "
                      "and what `dump` names",
                      stepOf(Remedy::kBackUp, finding.names.front()).command,
                      stepOf(Remedy::kVerifyBackup, finding.names.front()).command));
    case Trouble::kContainers:
      return byHand("see the hosts' requirements in docs/containers.md");
    case Trouble::kExposedPort:
    case Trouble::kClosedPort:
      return byHand("see docs/networks.md");
    case Trouble::kProblem:
    case Trouble::kDamaged:
      break;
  }
  return {commandStep("See its events", "events -l " + host.str(), Aim::kInspect)};
}

}  // namespace cctl::ops
