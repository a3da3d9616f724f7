#include "cli/format/doctor_text.h"

#include <fmt/ranges.h>

#include "base/build.h"
#include "base/text.h"
#include "ops/core/host_errors.h"
#include "protocol/boot_hook.h"

namespace cctl::cli {
namespace {

using ops::Finding;
using ops::Trouble;

std::string joined(const std::vector<std::string>& names) {
  return fmt::format("{}", fmt::join(names, ", "));
}

std::string oneLine(std::string text) {
  for (size_t at; (at = text.find('\n')) != std::string::npos;) text.replace(at, 1, " ");
  return text;
}

// Errors of the connection end with the way out, behind a line end or "; ".
FindingText unreachable(const Finding& finding) {
  const std::string text = ops::withoutHost(finding.host, finding.detail);
  const size_t line = text.find("\n  If ");
  const size_t end = line != std::string::npos ? line : text.rfind("; ");
  std::string problem = text.substr(0, end);
  std::string mend;
  if (end != std::string::npos)
    mend = text.substr(end + (line != std::string::npos ? 3 : 2));
  else
    mend = fmt::format(
        "see that the host is up and that `ssh` to it works from here; then "
        "clusterctl -v ping -l {}{}",
        finding.host,
        finding.cause != Cause::kShimSilent
            ? ""
            : "; if that works, the shim there hangs: kill -9 it, and another takes its place");
  return {"ssh", std::move(problem), oneLine(std::move(mend))};
}

FindingText room(const Finding& finding, const Inventory& inventory, bool inodes) {
  const uint64_t percent = finding.limit == 0 ? 0 : finding.amount * 100 / finding.limit;
  std::string where =
      "on the file system of " + (finding.detail.empty() ? inventory.root : finding.detail);
  if (!finding.names.empty()) where += fmt::format("; it has {}", fmt::join(finding.names, ", "));
  // Releases are below ROOT, whose file system has no path in a finding.
  const std::string prune = finding.detail.empty()
                                ? "; `clusterctl release prune --keep 2` removes old releases, and "
                                  "`keep_releases` in cluster.yaml limits them"
                                : "";
  if (inodes)
    return {"inodes",
            fmt::format("only {} inodes free ({}% of {}) {}", finding.amount, percent,
                        finding.limit, where),
            "remove small files that nobody needs; new ones can soon not be made" + prune};
  return {
      "disk",
      fmt::format("only {} free ({}% of {}) {}", humanSize(finding.amount), percent,
                  humanSize(finding.limit), where),
      "make room, or enlarge the disk; `clusterctl data list` shows old copies of data" + prune};
}

FindingText clockOff(const Finding& finding, const char* where) {
  return {"clock",
          fmt::format("its clock is {} {} ours",
                      humanDuration(Millis(static_cast<int64_t>(finding.amount))), where),
          fmt::format("let both follow NTP; `clusterctl exec {} -- timedatectl` says whether it "
                      "does",
                      finding.host)};
}

FindingText cores(const Finding& finding) {
  const std::string names = joined(finding.names);
  if (finding.trouble == Trouble::kCoresLost)
    return {"core",
            fmt::format("core_pattern \"{}\" keeps no cores, and {} asks for them", finding.detail,
                        names),
            "sysctl -w kernel.core_pattern=core.%p, and put it into /etc/sysctl.d"};
  if (finding.trouble == Trouble::kCoresOverwritten)
    return {"core",
            fmt::format("core_pattern \"{}\" has no pid: a core of {} replaces the one before, "
                        "unless it is collected in between",
                        finding.detail, names),
            "sysctl -w kernel.core_uses_pid=1, and put it into /etc/sysctl.d"};
  if (finding.detail.find("systemd-coredump") != std::string::npos)
    return {"core", fmt::format("cores of {} go to systemd-coredump, not to clusterctl", names),
            fmt::format("get them by: clusterctl exec {} -- sudo coredumpctl dump PID -o FILE",
                        finding.host)};
  if (finding.detail.find("apport") != std::string::npos)
    return {"core", fmt::format("cores of {} go to apport, not to clusterctl", names),
            "look in /var/crash there, or: systemctl disable --now apport; sysctl -w "
            "kernel.core_pattern=core.%p"};
  return {"core", fmt::format("cores of {} are given to \"{}\"", names, finding.detail),
          "look where that program puts them"};
}

FindingText portsOverlap(const Finding& finding, const Inventory& inventory) {
  const std::string pool = fmt::format("{}-{}", inventory.ports.first, inventory.ports.last);
  return {"ports",
          fmt::format("the pool {} overlaps the ports of outgoing connections, {}-{}: these may "
                      "take a service's port while it restarts",
                      pool, finding.amount, finding.limit),
          fmt::format("sysctl -w net.ipv4.ip_local_reserved_ports={}{}{}, and put it into "
                      "/etc/sysctl.d",
                      finding.detail, finding.detail.empty() ? "" : ",", pool)};
}

FindingText bootHook(const Finding& finding) {
  const std::string mend = fmt::format("clusterctl bootstrap {} --force", finding.host);
  if (finding.trouble == Trouble::kNoBootHook)
    return {"boot", fmt::format("nothing starts the shim at boot: {}", finding.detail), mend};
  return {
      "boot",
      fmt::format("{} would not start the shim at boot: {}", joined(finding.names), finding.detail),
      finding.detail == protocol::kCronDoesNotRun ? "start cron there, and have it started at boot"
                                                  : mend};
}

FindingText logoutRisk(const std::string& risk) {
  const size_t end = risk.find("; ");
  if (end == std::string::npos) return {"boot", risk, "run 'loginctl enable-linger' there"};
  return {"boot", risk.substr(0, end), risk.substr(end + 2)};
}

FindingText shim(const Finding& finding) {
  const std::string bootstrap = fmt::format("clusterctl bootstrap {}", finding.host);
  if (finding.trouble == Trouble::kNoShim) {
    const std::string text = ops::withoutHost(finding.host, finding.detail);
    const bool is_there = finding.cause == Cause::kShimUnusable;
    return {"shim", text.substr(0, text.rfind("; run ")),
            bootstrap + (is_there ? " (--force where one runs and does not answer)" : "")};
  }
  if (finding.trouble == Trouble::kShimRefuses) {
    const std::string text = ops::withoutHost(finding.host, finding.detail);
    const size_t end = text.rfind("; ");
    return {"shim", text.substr(0, end),
            end == std::string::npos ? bootstrap : text.substr(end + 2)};
  }
  return {
      "shim",
      fmt::format("its shim is {}, this clusterctl is {}", finding.detail, buildText(thisBuild())),
      bootstrap + ", or any command that starts something there"};
}

// What a shim says of itself ends with the way out, behind "; ", or goes without.
FindingText inItsWords(std::string check, const std::string& text, std::string otherwise) {
  const size_t end = text.rfind("; ");
  if (end == std::string::npos) return {std::move(check), text, std::move(otherwise)};
  return {std::move(check), text.substr(0, end), text.substr(end + 2)};
}

FindingText limits(const Finding& finding) {
  if (finding.trouble == Trouble::kLimitsIgnored)
    return {
        "limits",
        fmt::format("limits on memory and CPU of {} cannot be applied: {}", joined(finding.names),
                    finding.detail),
        "a shim that runs as root (become: sudo) under systemd can; elsewhere take the limits out"};
  if (finding.trouble == Trouble::kLimitTooHigh)
    return {
        "limits",
        fmt::format("{} gets less `{}` than it asks for: {} is the hard limit that the shim was "
                    "started with",
                    joined(finding.names), finding.detail, finding.limit),
        "raise it for the login (limits.conf) or the shim's unit and restart the shim, or ask for "
        "less"};
  return {"limits",
          fmt::format("{} asks for {} open files, and {} is the most there", joined(finding.names),
                      finding.amount, finding.limit),
          "raise the hard limit (sysctl fs.nr_open, limits.conf for logins), or ask for fewer"};
}

FindingText user(const Finding& finding) {
  if (finding.trouble == Trouble::kCannotBecome)
    return {"user",
            fmt::format("{} is to run as another user, and the shim runs as {}, which cannot "
                        "become one",
                        joined(finding.names), finding.detail),
            fmt::format("set `become: sudo`, which keeps its services and data, and run: "
                        "clusterctl bootstrap {}",
                        finding.host)};
  if (finding.trouble == Trouble::kNoUser) {
    // `useradd 4711` would make a user of that name.
    const bool number = finding.detail.find_first_not_of("0123456789") == std::string::npos;
    return {"user",
            fmt::format("{} is to run as {}, and there is no such user in /etc/passwd",
                        joined(finding.names), finding.detail),
            fmt::format("make it there (useradd --system {}{}), or name another in the manifest",
                        number ? "--uid " : "", finding.detail + (number ? " NAME" : ""))};
  }
  return {"user",
          fmt::format("the inventory says become: sudo, and the shim runs as {}", finding.detail),
          fmt::format("clusterctl bootstrap {}", finding.host)};
}

}  // namespace

FindingText findingText(const Inventory& inventory, const Finding& finding) {
  switch (finding.trouble) {
    case Trouble::kUnreachable:
      return unreachable(finding);
    case Trouble::kNoShim:
    case Trouble::kShimRefuses:
    case Trouble::kOldShim:
      return shim(finding);
    case Trouble::kGivenUp: {
      const std::string problem =
          fmt::format("{} is not started any more: {}", joined(finding.names), finding.detail);
      return {
          "service", problem,
          fmt::format("see `clusterctl logs {0}`, fix the cause, then run: clusterctl start {0}",
                      joined(finding.names))};
    }
    case Trouble::kKeepsEnding: {
      const std::string problem = fmt::format("{} does not run, and is tried again and again: {}",
                                              joined(finding.names), finding.detail);
      return {"service", problem,
              fmt::format("see `clusterctl logs {}`; `clusterctl apply` starts it again, on "
                          "another port if its port is taken",
                          joined(finding.names))};
    }
    case Trouble::kBrokenLink:
      return {"shim", "nothing could start the shim again: " + finding.detail,
              fmt::format("clusterctl bootstrap {}", finding.host)};
    case Trouble::kNoRegistry:
      return inItsWords("registry", "registry member: " + finding.detail,
                        "repair this host: if a majority of the registry members is down, nothing "
                        "can be changed");
    case Trouble::kOtherDisk:
      return inItsWords("registry", finding.detail, "see `clusterctl registry status`");
    case Trouble::kNoQuorum:
      return {"quorum", "nothing can be changed: " + finding.detail,
              "bring members back (`clusterctl registry status` says which); only when a majority "
              "is lost for ever: clusterctl registry recover"};
    case Trouble::kRegistryLost:
      return inItsWords("state", finding.detail, "see `clusterctl registry status`");
    case Trouble::kOtherMembers:
      return {
          "quorum", "nothing can be changed: " + finding.detail,
          "put registry.hosts back, or change the members: clusterctl registry members replace"};
    case Trouble::kMembersChanging:
      return {"quorum",
              fmt::format("a change of its members was begun and has not ended, epoch {}",
                          finding.detail),
              "if no command is at it now, it was cut short; clusterctl sync ends it"};
    case Trouble::kNoBootHook:
    case Trouble::kBadBootHook:
      return bootHook(finding);
    case Trouble::kLogoutRisk:
      return logoutRisk(finding.detail);
    case Trouble::kDiskFull:
    case Trouble::kInodesFull:
      return room(finding, inventory, finding.trouble == Trouble::kInodesFull);
    case Trouble::kClockAhead:
      return clockOff(finding, "ahead of");
    case Trouble::kClockBehind:
      return clockOff(finding, "behind");
    case Trouble::kCoresLost:
    case Trouble::kCoresOverwritten:
    case Trouble::kCoresPiped:
      return cores(finding);
    case Trouble::kCoresLimited:
      return {"core",
              fmt::format("cores of {} can have {} at most, the hard limit that the shim was "
                          "started with",
                          joined(finding.names), humanSize(finding.limit)),
              "raise it for the login (limits.conf) or the shim's unit (LimitCORE=infinity), and "
              "restart the shim, not through sudo, which sets it to 0"};
    case Trouble::kPortsOverlap:
      return portsOverlap(finding, inventory);
    case Trouble::kLimitsIgnored:
    case Trouble::kLimitTooHigh:
    case Trouble::kTooManyFiles:
      return limits(finding);
    case Trouble::kCannotBecome:
    case Trouble::kNoUser:
    case Trouble::kNotRoot:
      return user(finding);
    case Trouble::kNoRestic:
      return {"backups",
              fmt::format("restic is missing, which the backups of {} need",
                          fmt::join(finding.names, ", ")),
              "install the package restic"};
    case Trouble::kOldDefaults:
      return {"defaults",
              fmt::format("instances of {} still have the defaults from before 0.6.0, which "
                          "restart a busy server and give up after a crash loop",
                          fmt::join(finding.names, ", ")),
              "their next replacement changes that, such as: clusterctl " + finding.detail};
    case Trouble::kEmptyBackup:
      return {
          "backups",
          fmt::format("the last saved or verified snapshot of {} is empty", finding.names.front()),
          fmt::format("once it has data, run 'clusterctl data backup {0}' and 'clusterctl data "
                      "verify {0}'; if it has some, check where it writes, and what `dump` names",
                      finding.names.front())};
    case Trouble::kNoBackup:
      return {"backups",
              fmt::format("the data of {} is not backed up", fmt::join(finding.names, ", ")),
              "set `backup` in the manifest (docs/recipes/backup.md), or `backup: false`"};
    case Trouble::kNoProxy:
      if (!finding.detail.empty())
        return {"ingress", fmt::format("HAProxy {} is too old", finding.detail),
                kInstallIngressProgram};
      return {"ingress", "HAProxy is not installed", kInstallIngressProgram};
    case Trouble::kContainers:
      return inItsWords("containers", finding.detail,
                        "see the hosts' requirements in docs/containers.md");
    case Trouble::kExposedPort:
    case Trouble::kClosedPort:
      return inItsWords("ports", finding.detail, "see docs/networks.md");
    case Trouble::kProblem:
      return {finding.names.front().empty() ? "alert" : "service",
              about(finding.names.front(), finding.detail), finding.names.back()};
    case Trouble::kDamaged:
      break;
  }
  return inItsWords("files", finding.detail,
                    fmt::format("see `clusterctl events -l {}`", finding.host));
}

}  // namespace cctl::cli
