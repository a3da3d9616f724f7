#include "ops/queries/doctor.h"

#include <algorithm>
#include <functional>
#include <set>

#include "base/text.h"
#include "model/config/defaults.h"
#include "model/config/failure_domains.h"
#include "model/parse/reader.h"
#include "model/parse/schema.h"
#include "model/place/placement.h"
#include "ops/artifacts/push.h"
#include "ops/core/probe.h"
#include "ops/doctor/container_trial.h"
#include "ops/doctor/distribution_findings.h"
#include "ops/doctor/port_overlaps.h"
#include "ops/doctor/remedies_host.h"
#include "ops/fleet/fleet_acceptors.h"
#include "ops/ingress/ingress_checks.h"
#include "ops/ports/exposure.h"
#include "ops/ports/outside_check.h"
#include "protocol/ingress.h"
#include "registry/refused_login.h"
#include "transport/fan_out.h"

namespace cctl::ops {
namespace {

Result<void> askDoctor(HostConnection& connection, HostExam& exam, const CancelToken* cancel) {
  SystemClock clock;
  const WallTime asked = clock.wall();
  const auto reply = connection.shim->call<protocol::DoctorReply>(
      protocol::DoctorRequest{}, Deadline::in(kRequestTimeout), cancel);
  const WallTime answered = clock.wall();
  if (!reply && reply.error().code == Code::kBadInput) return {};  // it knows no such request
  if (!reply) return fail(reply.error());
  exam.clock_doubt = (answered - asked) / 2;
  exam.clock_ahead = reply->now - (asked + exam.clock_doubt);
  exam.reply = *reply;
  return {};
}

// Those whom manifests name.
std::set<std::string> usersNamed(const Inventory& inventory) {
  std::set<std::string> users;
  for (const auto& [name, manifest] : inventory.services)
    if (!manifest.hostUser().empty()) users.insert(manifest.user);
  return users;
}

Result<void> askUsers(HostConnection& connection, HostExam& exam, const Inventory& inventory,
                      const CancelToken* cancel) {
  std::vector<std::string> names;
  for (const std::string& user : usersNamed(inventory)) names.push_back("user:" + user);
  if (names.empty()) return {};
  CCTL_TRY(release::ProbedHost probed, askFacts(connection, names, cancel));
  exam.users = std::move(probed.users);
  return {};
}

Result<void> askProxy(HostConnection& connection, HostExam& exam, const Inventory& inventory,
                      const CancelToken* cancel) {
  if (!inventory.ingress || std::ranges::count(inventory.ingress->hosts, exam.host) == 0) return {};
  const release::Requirement proxy{release::Requirement::Kind::kProgram,
                                   release::inDefaultPath(kIngressProgram)};
  CCTL_TRY(const release::ProbedHost probed, askFacts(connection, proxy.factNames(), cancel));
  exam.lacks_proxy = !proxy.isMetBy(probed, connection.root);
  exam.outdated_proxy = findOutdatedProxy(connection, cancel);
  if (const auto status = connection.shim->call<protocol::IngressStatus>(
          protocol::IngressRequest{}, Deadline::in(kRequestTimeout), cancel))
    exam.proxy_flaws = status->flaws;
  return {};
}

// The findings are complete without it.
void askRoom(HostConnection& connection, HostExam& exam, const CancelToken* cancel) {
  if (!exam.reply) return;
  for (const protocol::DiskUse& disk : exam.reply->disks)
    if (disk.isNearlyFull())
      exam.room[disk.path] = connection.shim
                                 ->call<protocol::DiskRoom>(protocol::DiskRoomRequest{disk.path},
                                                            Deadline::in(kRequestTimeout), cancel)
                                 .value_or(protocol::DiskRoom());
}

HostExam examine(HostPool& fleet, const HostName& host, const std::vector<HostName>& peers,
                 const CancelToken* cancel) {
  HostExam exam;
  exam.host = host;
  const auto connection = fleet.await(host);
  if (!connection) {
    exam.error = connection.error();
    return exam;
  }
  exam.hello = (*connection)->hello;
  auto asked = askDoctor(**connection, exam, cancel);
  if (asked) asked = askUsers(**connection, exam, fleet.inventory(), cancel);
  if (asked) asked = askProxy(**connection, exam, fleet.inventory(), cancel);
  if (asked)
    asked = tryContainer(**connection, fleet, peers, cancel).transform([&](const auto& reply) {
      exam.containers = reply;
    });
  if (!asked) exam.error = asked.error();
  if (exam.error) return exam;
  askRoom(**connection, exam, cancel);
  auto report = probeHostStatus(**connection, "", cancel);
  if (report) {
    exam.instances = std::move(report->instances);
    exam.memory_total = report->status.memory_total;
    exam.cpus = report->status.cpus;
  } else {
    exam.error = report.error();
  }
  exam.closed_ports = checkFromOutside(fleet, **connection, exam.instances, cancel);
  return exam;
}

class Judge {
 public:
  Judge(const Inventory& inventory, const HostExam& exam, const Build& build)
      : inventory_(inventory), exam_(exam), build_(build) {
    for (const auto& [name, manifest] : inventory.services) {
      const auto hosts = eligibleHosts(inventory, manifest);
      if (std::find(hosts.begin(), hosts.end(), exam.host) != hosts.end())
        services_.push_back(&manifest);
    }
  }

  std::vector<Finding> judge() {
    if (exam_.error) {
      judgeError(*exam_.error);
      return std::move(findings_);
    }
    judgeShim();
    judgeBackups();
    judgeUser();
    if (auto saved = servicesWith([](const Manifest& one) {
          return one.backup && !one.backup->repository.env.contains("PATH");
        });
        exam_.reply && exam_.reply->lacks_restic && !saved.empty())
      add(Trouble::kNoRestic, Level::kBad).names = std::move(saved);
    if (exam_.lacks_proxy || !exam_.outdated_proxy.empty())
      add(Trouble::kNoProxy, Level::kBad, exam_.outdated_proxy);
    for (const auto& [flaw, cure] : exam_.proxy_flaws)
      add(Trouble::kProxyFlaw, Level::kWarning, flaw).next = byHand(cure);
    if (!exam_.containers.problem.empty())
      add(Trouble::kContainers, Level::kBad, exam_.containers.problem);
    for (const std::string& warning : exam_.containers.warnings)
      add(Trouble::kContainers, Level::kWarning, warning);
    for (const std::string& text : exam_.closed_ports)
      add(Trouble::kClosedPort, Level::kWarning, text);
    if (exam_.reply) judgeReply(*exam_.reply);
    std::stable_sort(findings_.begin(), findings_.end(),
                     [](const Finding& a, const Finding& b) { return a.trouble < b.trouble; });
    return std::move(findings_);
  }

 private:
  Finding& add(Trouble trouble, Level level, std::string detail = {}) {
    findings_.push_back({exam_.host, trouble, level, std::move(detail), {}, 0, 0});
    return findings_.back();
  }

  bool keepsRegistry() const {
    if (const auto& known = exam_.hello.membership; known && inventory_.has_default_registry)
      return std::ranges::count(registry::hostsOf(known->now.members), exam_.host.str()) > 0;
    const auto& members = inventory_.registry_hosts;
    return std::find(members.begin(), members.end(), exam_.host) != members.end();
  }

  std::vector<std::string> servicesWith(const std::function<bool(const Manifest&)>& wanted) const {
    std::vector<std::string> names;
    for (const Manifest* manifest : services_)
      if (wanted(*manifest)) names.push_back(manifest->service.str());
    return names;
  }

  void judgeError(const Error& error) {
    if (error.code == Code::kNotFound)
      add(Trouble::kNoShim, Level::kBad, error.message).cause = error.cause;
    else if (error.code == Code::kUnreachable || error.code == Code::kTimeout)
      add(Trouble::kUnreachable, Level::kBad, error.message).cause = error.cause;
    else
      add(Trouble::kShimRefuses, Level::kBad, error.message);
    if (keepsRegistry() && !registry::isRefusedLogin(error))
      add(Trouble::kNoRegistry, Level::kBad,
          error.code == Code::kNotFound ? "no shim answers there" : "it cannot be used");
  }

  void judgeShim() {
    if (const std::string& broken = exam_.hello.link_problem; !broken.empty())
      add(Trouble::kBrokenLink, Level::kBad, broken);
    if (const std::string& risk = exam_.hello.logout_risk; !risk.empty())
      add(Trouble::kLogoutRisk, Level::kWarning, risk);
    const Build theirs{exam_.hello.version, exam_.hello.commit_time};
    if (!exam_.reply || theirs < build_) add(Trouble::kOldShim, Level::kWarning, buildText(theirs));
  }

  void judgeBackups() {
    for (const protocol::InstanceStatus& one : exam_.instances)
      if (one.backup && (!one.member || one.isPrimary()) &&
          (one.backup->isLastEmpty() || !one.backup->verify.empty_snapshot.empty()))
        add(Trouble::kEmptyBackup, Level::kWarning, "").names = {
            InstanceId{ServiceName(one.service), one.index}.text()};
  }

  void judgeUser() {
    if (exam_.hello.uid == 0) return judgeUsers();
    const std::string& login = exam_.hello.user;
    auto names = servicesWith([&](const Manifest& one) {
      return (one.hasAutoAccount() && !one.has_default_user) ||
             (!one.hostUser().empty() && one.user != login);
    });
    if (!names.empty()) add(Trouble::kCannotBecome, Level::kBad, login).names = std::move(names);
    const Host* host = inventory_.findHost(exam_.host);
    if (host != nullptr && host->ssh.become == Become::kSudo)
      add(Trouble::kNotRoot, Level::kWarning, login);
  }

  void judgeUsers() {
    for (const std::string& user : usersNamed(inventory_)) {
      auto names = servicesWith([&](const Manifest& one) { return one.hostUser() == user; });
      if (exam_.users.count(user) == 0 && !names.empty())
        add(Trouble::kNoUser, Level::kBad, user).names = std::move(names);
    }
  }

  void judgeReply(const protocol::DoctorReply& reply) {
    if (keepsRegistry() && !reply.registry_problem.empty())
      add(Trouble::kNoRegistry, Level::kBad, reply.registry_problem).next =
          forMemberDisk(exam_.host);
    judgeBootHook(reply);
    if (reply.disks.empty())  // an older shim
      judgeDisk({"", reply.disk_total, reply.disk_free, reply.inodes_total, reply.inodes_free});
    for (const protocol::DiskUse& disk : reply.disks) judgeDisk(disk);
    judgeClock();
    judgeCores(reply);
    judgeCoreSize(reply);
    findings_.append_range(findPortOverlaps(exam_.host, inventory_.ports, services_, reply));
    addExposedPorts({exam_.hello.addresses, reply.listeners, reply.guarded_ports});
    judgeLimits(reply);
    judgeSandboxes();
    findings_.append_range(findDistributionTroubles(exam_.host, services_, reply));
    for (const std::string& problem : reply.problems) addDamage(reply, problem);
  }

  void addDamage(const protocol::DoctorReply& reply, const std::string& problem) {
    Finding& finding = add(Trouble::kDamaged, Level::kWarning, problem);
    for (const auto& [damage, repair] : reply.repairs) {
      if (problem != fmt::format("{}; {}", damage, repair)) continue;
      finding.detail = damage;
      finding.next = byHand(repair);
    }
  }

  void judgeBootHook(const protocol::DoctorReply& reply) {
    if (!exam_.hello.link_problem.empty()) return;  // what mends that puts it back, too
    if (reply.boot_hook.empty())
      add(Trouble::kNoBootHook, Level::kBad, reply.boot_hook_problem);
    else if (!reply.boot_hook_problem.empty())
      add(Trouble::kBadBootHook, Level::kBad, reply.boot_hook_problem).names = {reply.boot_hook};
  }

  void judgeDisk(const protocol::DiskUse& disk) {
    // The shim reports the disk of ROOT among its damages.
    if (!disk.unwritable.empty() && !disk.path.empty() && !disk.isNearlyFull())
      add(Trouble::kDamaged, Level::kBad,
          fmt::format("the disk at {} cannot be written: {}", disk.path, disk.unwritable))
          .next = byHand("see dmesg there, and repair the disk");
    if (disk.lacksBytes()) addFullDisk(Trouble::kDiskFull, disk.path, disk.free, disk.total);
    if (disk.lacksInodes())
      addFullDisk(Trouble::kInodesFull, disk.path, disk.inodes_free, disk.inodes_total);
  }

  void addFullDisk(Trouble trouble, const std::string& path, uint64_t free, uint64_t total) {
    constexpr size_t kNamedUses = 5;
    const bool is_full = protocol::percentUsed(free, total) >= kFullPercent;
    Finding& finding = add(trouble, is_full ? Level::kBad : Level::kWarning, path);
    finding.amount = free;
    finding.limit = total;
    if (!exam_.room.contains(path)) return;
    const bool by_bytes = trouble == Trouble::kDiskFull;
    std::vector<protocol::RoomUse> uses = exam_.room.at(path).uses;
    std::ranges::sort(uses, std::greater(),
                      by_bytes ? &protocol::RoomUse::bytes : &protocol::RoomUse::files);
    uses.resize(std::min(uses.size(), kNamedUses));
    for (const protocol::RoomUse& use : uses)
      finding.names.push_back(
          fmt::format("{} {}{}", use.what, use.partial ? "over " : "",
                      by_bytes ? humanSize(use.bytes) : counted(use.files, "file")));
  }

  void judgeClock() {
    const bool ahead = exam_.clock_ahead > Millis(0);
    const Millis seen = ahead ? exam_.clock_ahead : -exam_.clock_ahead;
    const Millis off = seen - exam_.clock_doubt;
    if (off <= kClockWarn) return;
    add(ahead ? Trouble::kClockAhead : Trouble::kClockBehind,
        off > kClockBad ? Level::kBad : Level::kWarning)
        .amount = static_cast<uint64_t>((seen.count() + 500) / 1000 * 1000);
  }

  // Only where a service asks for cores: others have no use for them.
  void judgeCores(const protocol::DoctorReply& reply) {
    auto names = servicesWith([](const Manifest& one) { return one.limits.core.value_or(0) > 0; });
    if (names.empty() || !reply.core_collector.empty()) return;
    const std::string& pattern = reply.core_pattern;
    const auto has = [&](const char* part) { return pattern.find(part) != std::string::npos; };
    const bool piped = pattern.starts_with('|') || pattern.starts_with('@');
    const bool distinct =
        reply.core_uses_pid || has("%p") || has("%P") || has("%i") || has("%I") || has("%t");
    std::optional<Trouble> trouble;
    if (pattern == "/dev/null" || (pattern.empty() && !reply.core_uses_pid) ||
        reply.core_directory_missing)
      trouble = Trouble::kCoresLost;
    else if (piped)
      trouble = Trouble::kCoresPiped;
    else if (!distinct)
      trouble = Trouble::kCoresOverwritten;
    if (trouble) add(*trouble, Level::kWarning, pattern).names = std::move(names);
  }

  void judgeCoreSize(const protocol::DoctorReply& reply) {
    if (!reply.core_hard) return;
    auto names = servicesWith(
        [&](const Manifest& one) { return one.limits.core.value_or(0) > *reply.core_hard; });
    if (names.empty()) return;
    Finding& finding = add(Trouble::kCoresLimited, Level::kWarning);
    finding.names = std::move(names);
    finding.limit = *reply.core_hard;
  }

  void addExposedPorts(const HostSockets& sockets) {
    for (const protocol::InstanceStatus& one : exam_.instances) {
      const Manifest* manifest = inventory_.findService(ServiceName(one.service));
      if (manifest == nullptr || one.pid == 0 || !isInternal(inventory_, *manifest)) continue;
      for (std::string& text : describeExposedPorts(*manifest, one.ports, sockets))
        add(Trouble::kExposedPort, Level::kWarning, std::move(text));
    }
  }

  void judgeLimit(const std::string& name, uint64_t hard) {
    const auto wanted = [&](const Manifest& one) {
      const auto& limits = one.limits;
      return (name == "nproc"     ? limits.nproc
              : name == "memlock" ? limits.memlock
                                  : limits.stack)
          .value_or(0);
    };
    auto greedy = servicesWith([&](const Manifest& one) { return wanted(one) > hard; });
    if (greedy.empty()) return;
    Finding& finding = add(Trouble::kLimitTooHigh, Level::kWarning, name);
    finding.names = std::move(greedy);
    finding.limit = hard;
  }

  // A rootless shim gives no service an account of its own, so only a written key counts there.
  void judgeSandboxes() {
    const protocol::HelloReply& hello = exam_.hello;
    auto names = servicesWith([&](const Manifest& one) {
      if (one.sandbox == Sandbox::kStrict) return !hello.strict_problem.empty();
      return sandboxOf(one) == Sandbox::kBasic && !hello.basic_problem.empty() &&
             (hello.uid == 0 || !hasDefaultSandbox(one));
    });
    if (!names.empty())
      add(Trouble::kNoSandbox, Level::kWarning, hello.strict_problem).names = std::move(names);
  }

  void judgeLimits(const protocol::DoctorReply& reply) {
    auto limited =
        servicesWith([](const Manifest& one) { return one.limits.memory || one.limits.cpu; });
    if (reply.cgroup.empty() && !limited.empty())
      add(Trouble::kLimitsIgnored, Level::kWarning, reply.cgroup_problem).names =
          std::move(limited);
    for (const auto& [name, hard] : reply.hard_limits) judgeLimit(name, hard);
    if (reply.nofile_hard == 0) return;
    uint64_t most = 0;
    auto greedy = servicesWith([&](const Manifest& one) {
      most = std::max(most, one.limits.nofile.value_or(0));
      return one.limits.nofile.value_or(0) > reply.nofile_hard;
    });
    if (greedy.empty()) return;
    Finding& finding = add(Trouble::kTooManyFiles, Level::kBad);
    finding.names = std::move(greedy);
    finding.amount = most;
    finding.limit = reply.nofile_hard;
  }

  const Inventory& inventory_;
  const HostExam& exam_;
  const Build& build_;
  std::vector<const Manifest*> services_;  // that may run there
  std::vector<Finding> findings_;
};

}  // namespace

std::vector<HostExam> examineHosts(HostPool& fleet, const std::vector<HostName>& hosts,
                                   const CancelToken* cancel) {
  fleet.begin(hosts, Need::kShim);
  (void)fleet.awaitAll(hosts);  // tells of those that are late; each is asked for again below
  ssh::FanOutOptions options;
  options.forks = fleet.forks();
  std::vector<HostExam> exams(hosts.size());
  ssh::fanOut(hosts.size(), options,
              [&](size_t i) { exams[i] = examine(fleet, hosts[i], hosts, cancel); });
  return exams;
}

std::vector<Finding> findRegistryTroubles(const Inventory& inventory,
                                          const Result<RegistryReport>& registry,
                                          const std::vector<HostName>& hosts) {
  const auto of = [](const std::string& host, Trouble trouble, Level level, std::string detail) {
    return Finding{HostName(host), trouble, level, std::move(detail), {}, 0, 0};
  };
  // The finding of each host says so.
  if (registry ? registry->refuses_login : registry::isRefusedLogin(registry.error())) return {};
  if (!registry) {
    const bool lost = registry.error().code == Code::kFailed;
    return {of("", lost ? Trouble::kRegistryLost : Trouble::kNoQuorum, Level::kBad,
               registry.error().message)};
  }
  std::vector<Finding> findings;
  if (!registry->membership) return findings;
  if (!registry->quorum)
    findings.push_back(of("", Trouble::kNoQuorum, Level::kBad,
                          fmt::format("{} of {} members usable, {}", registry->usable(),
                                      registry->members.size(), registry->needed())));
  const std::vector<std::string> named = quorumOptionsOf(inventory).hosts;
  std::vector<HostName> members;
  for (const MemberReport& member : registry->members) members.emplace_back(member.member.host);
  if (const std::string domain = findDomainOfQuorum(inventory, members); !domain.empty())
    findings.push_back(of("", Trouble::kQuorumInOneDomain, Level::kWarning, domain));
  if (!inventory.has_default_registry && !registry::isKeptBy(registry->membership->now, named) &&
      !registry->membership->old)
    findings.push_back(
        of("", Trouble::kOtherMembers, Level::kBad,
           fmt::format("it is kept by {}, and registry.hosts is {}",
                       fmt::join(registry::hostsOf(registry->membership->now.members), ", "),
                       fmt::join(named, ", "))));
  if (registry->membership->old)
    findings.push_back(
        of("", Trouble::kMembersChanging, Level::kWarning, registry->membership->epoch.text()));
  for (const MemberReport& member : registry->members)
    if (member.state == MemberState::kOtherDisk &&
        std::find(hosts.begin(), hosts.end(), HostName(member.member.host)) != hosts.end()) {
      findings.push_back(of(member.member.host, Trouble::kOtherDisk, Level::kBad, member.why));
      findings.back().next = forWipedMember(findings.back().host, registry->quorum);
    }
  return findings;
}

std::vector<Finding> findMissingBackups(const Inventory& inventory) {
  std::vector<std::string> names;
  for (const auto& [name, manifest] : inventory.services)
    if (manifest.stateful && !manifest.isJob() && manifest.source.find("backup") == nullptr)
      names.push_back(name.str());
  if (names.empty()) return {};
  return {{HostName(), Trouble::kNoBackup, Level::kWarning, "", std::move(names)}};
}

std::vector<Finding> findTroubles(const Inventory& inventory, const HostExam& exam,
                                  const Build& build) {
  return Judge(inventory, exam, build).judge();
}

}  // namespace cctl::ops
