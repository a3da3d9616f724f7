#include "cli/format/doctor_text.h"

#include <fmt/ranges.h>

#include <nlohmann/json.hpp>

#include "base/build.h"
#include "base/text.h"
#include "ops/core/host_errors.h"
#include "ops/doctor/remedies_host.h"

namespace cctl::cli {
namespace {

using ops::Finding;
using ops::Trouble;

FindingText room(const Finding& finding, const Inventory& inventory) {
  const uint64_t percent = finding.limit == 0 ? 0 : finding.amount * 100 / finding.limit;
  std::string where =
      "on the file system of " + (finding.detail.empty() ? inventory.root : finding.detail);
  if (!finding.names.empty()) where += fmt::format("; it has {}", fmt::join(finding.names, ", "));
  if (finding.trouble == Trouble::kInodesFull)
    return {"inodes", fmt::format("only {} inodes free ({}% of {}) {}", finding.amount, percent,
                                  finding.limit, where)};
  return {"disk", fmt::format("only {} free ({}% of {}) {}", humanSize(finding.amount), percent,
                              humanSize(finding.limit), where)};
}

FindingText clockOff(const Finding& finding, const char* where) {
  return {"clock", fmt::format("its clock is {} {} ours",
                               humanDuration(Millis(static_cast<int64_t>(finding.amount))), where)};
}

std::string pipedCoresText(const std::string& services, const std::string& pattern) {
  for (const char* collector : {"systemd-coredump", "apport"})
    if (pattern.find(collector) != std::string::npos)
      return fmt::format("cores of {} go to {}, not to clusterctl", services, collector);
  return fmt::format("cores of {} are given to \"{}\"", services, pattern);
}

std::string collectorLimitText(const std::string& services, const Finding& finding) {
  if (finding.detail == "apport")
    return fmt::format("apport deletes a core of {} that is larger than limits.core", services);
  if (finding.limit == 0) return fmt::format("{} stores no core of {}", finding.detail, services);
  return fmt::format("{} cuts off or drops a core of {} that is larger than {}", finding.detail,
                     services, humanSize(finding.limit));
}

}  // namespace

FindingText findingText(const Inventory& inventory, const Finding& finding) {
  const std::string names = fmt::format("{}", fmt::join(finding.names, ", "));
  const std::string& detail = finding.detail;
  switch (finding.trouble) {
    case Trouble::kUnreachable:
      return {"ssh", ops::withoutHost(finding.host, detail)};
    case Trouble::kNoShim:
    case Trouble::kShimRefuses:
      return {"shim", finding.cause == Cause::kShimAbsent ? "there is no shim in " + inventory.root
                                                          : ops::withoutHost(finding.host, detail)};
    case Trouble::kOldShim:
      return {"shim",
              fmt::format("its shim is {}, this clusterctl is {}", detail, buildText(thisBuild()))};
    case Trouble::kBrokenLink:
      return {"shim", "nothing could start the shim again: " + detail};
    case Trouble::kNoRegistry:
      return {"registry", "registry member: " + detail};
    case Trouble::kOtherDisk:
      return {"registry", detail};
    case Trouble::kQuorumInOneDomain:
      return {"registry", fmt::format("{} has most members, so its loss ends all changes", detail)};
    case Trouble::kNoQuorum:
    case Trouble::kOtherMembers:
      return {"quorum", "nothing can be changed: " + detail};
    case Trouble::kRegistryLost:
      return {"state", detail};
    case Trouble::kEtcd:
      return {"etcd", detail};
    case Trouble::kMembersChanging:
      return {"quorum", "a change of its members was begun and has not ended, epoch " + detail};
    case Trouble::kNoBootHook:
      return {"boot", "nothing starts the shim at boot: " + detail};
    case Trouble::kBadBootHook:
      return {"boot", fmt::format("{} would not start the shim at boot: {}", names, detail)};
    case Trouble::kLogoutRisk:
      return {"boot", detail};
    case Trouble::kDiskFull:
    case Trouble::kInodesFull:
      return room(finding, inventory);
    case Trouble::kClockAhead:
      return clockOff(finding, "ahead of");
    case Trouble::kClockBehind:
      return clockOff(finding, "behind");
    case Trouble::kCoresLost:
      return {"core", fmt::format("core_pattern \"{}\" keeps no cores, and {} asks for them",
                                  detail, names)};
    case Trouble::kCoresOverwritten:
      return {"core", fmt::format("core_pattern \"{}\" has no pid: a core of {} replaces the one "
                                  "before, unless it is collected in between",
                                  detail, names)};
    case Trouble::kCoresPiped:
      return {"core", pipedCoresText(names, detail)};
    case Trouble::kCoresLimited:
      return {"core",
              fmt::format(
                  "cores of {} can have {} at most, the hard limit that the shim was started with",
                  names, humanSize(finding.limit))};
    case Trouble::kCollectorLimit:
      return {"core", collectorLimitText(names, finding)};
    case Trouble::kFixedPortOverlap:
      return {"ports",
              fmt::format("outgoing connections get the ports {}-{}, so one may take the "
                          "fixed port {} while its service restarts",
                          finding.amount, finding.limit, fmt::join(finding.names, " or "))};
    case Trouble::kReplacedLibrary:
      return {"libraries",
              fmt::format("{} still uses {}, which an update has replaced", names, detail)};
    case Trouble::kRemoveIpc:
      return {"ipc", fmt::format("logind removes the shared memory of {} whenever {} logs out, "
                                 "also after a clusterctl command (RemoveIPC)",
                                 names, detail)};
    case Trouble::kSwapped:
      return {"swap", fmt::format("{} exceeds its limits.memory of {}, with {} in swap", names,
                                  humanSize(finding.limit), humanSize(finding.amount))};
    case Trouble::kFapolicyd:
      return {"fapolicyd", "fapolicyd is running, and may refuse to execute the programs below " +
                               inventory.root};
    case Trouble::kPortsOverlap:
      return {"ports", fmt::format("the pool {}-{} overlaps the ports of outgoing connections, "
                                   "{}-{}: these may take a service's port while it restarts",
                                   inventory.ports.first, inventory.ports.last, finding.amount,
                                   finding.limit)};
    case Trouble::kNoSandbox:
      return {"sandbox", fmt::format("cannot give {} a sandbox: {}", names, detail)};
    case Trouble::kLimitsIgnored:
      return {"limits",
              fmt::format("limits on memory and CPU of {} cannot be applied: {}", names, detail)};
    case Trouble::kLimitTooHigh:
      return {"limits", fmt::format("{} gets less `{}` than it asks for: {} is the hard limit that "
                                    "the shim was started with",
                                    names, detail, finding.limit)};
    case Trouble::kTooManyFiles:
      return {"limits", fmt::format("{} asks for {} open files, and {} is the most there", names,
                                    finding.amount, finding.limit)};
    case Trouble::kCannotBecome:
      return {"user",
              fmt::format(
                  "{} is to run as another user, and the shim runs as {}, which cannot become one",
                  names, detail)};
    case Trouble::kNoUser:
      return {"user", fmt::format("{} is to run as {}, and there is no such user in /etc/passwd",
                                  names, detail)};
    case Trouble::kNotRoot:
      return {"user", "the inventory says become: sudo, and the shim runs as " + detail};
    case Trouble::kNoRestic:
      return {"backups", fmt::format("restic is missing, which the backups of {} need", names)};
    case Trouble::kEmptyBackup:
      return {"backups", fmt::format("the last saved or verified snapshot of {} is empty", names)};
    case Trouble::kNoBackup:
      return {"backups", fmt::format("the data of {} is not backed up", names)};
    case Trouble::kNoProxy:
      return {"ingress", detail.empty() ? "HAProxy is not installed"
                                        : fmt::format("HAProxy {} is too old", detail)};
    case Trouble::kProxyFlaw:
      return {"ingress", detail};
    case Trouble::kContainers:
      return {"containers", detail};
    case Trouble::kExposedPort:
    case Trouble::kClosedPort:
      return {"ports", detail};
    case Trouble::kProblem:
      return {names.empty() ? "alert" : "service", about(names, detail)};
    case Trouble::kDamaged:
      break;
  }
  return {"files", detail};
}

Json findingJson(const Inventory& inventory, const Finding& finding) {
  const FindingText words = findingText(inventory, finding);
  const ops::Remedies next = ops::forFinding(inventory, finding);
  return {{"host", finding.host.empty() ? Json() : Json(finding.host.str())},
          {"check", words.check},
          {"level", finding.level == ops::Level::kBad ? "bad" : "warning"},
          {"problem", ops::withRemedies(words.problem, {next.begin() + 1, next.end()})},
          {"do", ops::instructionOf(next.front())}};
}

Finding findingOf(const serve::ClusterProblem& problem) {
  return {.host = HostName(problem.host),
          .trouble = Trouble::kProblem,
          .level = problem.instance_has_failed ? ops::Level::kBad : ops::Level::kWarning,
          .detail = problem.text,
          .names = {Target{ServiceName(problem.service), problem.index}.text()},
          .next = problem.next};
}

}  // namespace cctl::cli
