#include "ops/state/registry_care.h"

#include <algorithm>
#include <map>

#include "ops/fleet/fleet_acceptors.h"
#include "registry/catch_up.h"
#include "registry/refused_login.h"
#include "registry/seal.h"

namespace cctl::ops {
namespace {

using registry::Member;
using registry::Membership;
using registry::Refusal;

bool contains(const std::vector<std::string>& names, const std::string& name) {
  return std::find(names.begin(), names.end(), name) != names.end();
}

std::string roleOf(const Membership& membership, const Member& member) {
  if (!membership.old) return "member";
  if (!registry::isMember(membership.now, member.acceptor)) return "leaving";
  return registry::isMember(*membership.old, member.acceptor) ? "member" : "joining";
}

bool mayCount(size_t members) {
  return members == 1 || members == 3 || members == 5 || members == 7;
}

registry::HostIdentity identityOf(const std::string& host,
                                  const Result<registry::AcceptorReply>& answer) {
  return {host, answer ? std::optional(*answer) : std::nullopt};
}

// Each host to be added as the member it will be.
Result<std::vector<Member>> admit(registry::QuorumRegisters& registers, const MembersWish& wish,
                                  const Membership& membership) {
  std::vector<Member> added;
  for (auto& [host, answer] : registers.identities(wish.add)) {
    if (!answer) return fail(answer.error());
    auto member = registry::admissible(identityOf(host, answer), membership);
    if (!member && member.error().code == Code::kRefused && wish.discard) {
      CCTL_TRY(const registry::AcceptorReply fresh, registers.discard(host, answer->acceptor));
      member = Member{host, fresh.acceptor};
    }
    if (!member) return fail(member.error());
    added.push_back(std::move(*member));
  }
  return added;
}

Result<Membership> membershipOf(registry::QuorumRegisters& registers) {
  CCTL_TRY(const std::optional<Membership> membership, registers.membership());
  if (membership) CCTL_CHECK(registry::refuseSealed(*membership));
  if (membership) return *membership;
  return fail(Code::kNotFound,
              "this cluster has no registry yet: the first changing command founds it on "
              "registry.hosts");
}

Error wrongCount(size_t count) {
  return {Code::kBadInput,
          fmt::format("the registry has 1, 3, 5 or 7 members, and this would make {}: add or "
                      "remove more at once",
                      count)};
}

// Whether the replacement is under way or complete, so that the command repeats an earlier one.
bool isRepeatedReplacement(const Membership& membership, const MembersWish& wish) {
  const std::vector<std::string> hosts = registry::hostsOf(membership.now.members);
  const auto isMember = [&](const std::string& host) { return contains(hosts, host); };
  return !wish.add.empty() && std::all_of(wish.add.begin(), wish.add.end(), isMember) &&
         std::none_of(wish.remove.begin(), wish.remove.end(), isMember);
}

// Whether the wish removes a member that is still joining. A member that is readmitted keeps its
// host, so there the acceptor decides.
bool removesJoining(registry::QuorumRegisters& registers, const Membership& membership,
                    const MembersWish& wish) {
  for (const Member& member : registry::joiningMembers(membership)) {
    if (!contains(wish.remove, member.host)) continue;
    if (!contains(wish.add, member.host)) return true;
    const auto answer = registers.identities({member.host}).at(member.host);
    if (answer && answer->refusal == Refusal::kNone && answer->acceptor != member.acceptor)
      return true;
  }
  return false;
}

// Finishes the change that an earlier command began. Its new members must get every register,
// unless this command removes them again.
Result<void> finishEarlierChange(registry::QuorumRegisters& registers, const Membership& membership,
                                 const MembersWish& wish) {
  if (removesJoining(registers, membership, wish)) return registers.changeMembers({});
  return registers.changeMembers(
      [](const std::vector<Member>& members) { return Result<std::vector<Member>>(members); });
}

Result<void> checkNamed(const Membership& membership, const MembersWish& wish) {
  if (isRepeatedReplacement(membership, wish)) return {};
  const std::vector<Member> all = registry::membersOf(membership);
  const auto isMember = [&](const std::string& host) {
    return std::any_of(all.begin(), all.end(),
                       [&](const Member& member) { return member.host == host; });
  };
  for (const std::string& host : wish.remove)
    if (!isMember(host)) return fail(Code::kNotFound, "{} is no member of the registry", host);
  for (const std::string& host : wish.add)
    if (!wish.remove.empty() && !contains(wish.remove, host) && isMember(host))
      return fail(Code::kBadInput, "{} is a member already, and cannot take the place of {}", host,
                  wish.remove.front());
  return {};
}

}  // namespace

std::string memberStateName(MemberState state) {
  switch (state) {
    case MemberState::kOk:
      return "ok";
    case MemberState::kBehind:
      return "behind";
    case MemberState::kOtherDisk:
      return "other-disk";
    case MemberState::kNotServing:
      return "not-serving";
    case MemberState::kCannotWrite:
      return "cannot-write";
    case MemberState::kUnreachable:
      break;
  }
  return "unreachable";
}

MemberReport judgeMember(const Membership& membership, const Member& member,
                         const Result<registry::AcceptorReply>& answer) {
  MemberReport report;
  report.member = member;
  report.role = roleOf(membership, member);
  if (!answer) {
    report.why = answer.error().message;
    return report;
  }
  report.epoch = answer->epoch;
  report.registers = answer->registers;
  report.uncommitted = answer->uncommitted.size();
  if (answer->refusal != Refusal::kNone) {
    report.state = MemberState::kNotServing;
    report.why = answer->why;
  } else if (answer->acceptor != member.acceptor) {
    report.state = MemberState::kOtherDisk;
    report.other_acceptor = answer->acceptor;
    report.why = fmt::format(
        "its registry state was lost or is another's; readmit it with 'clusterctl registry members "
        "replace {}'",
        member.host);
  } else if (!answer->why.empty()) {
    report.state = MemberState::kCannotWrite;
    report.why = fmt::format(
        "it cannot write ({}): make room on its disk, or repair the disk, and it rejoins "
        "automatically",
        answer->why);
  } else if (answer->epoch < membership.epoch) {
    report.state = MemberState::kBehind;
    report.why = "it missed a change of members; the next operation tells it";
  } else {
    report.state = MemberState::kOk;
  }
  return report;
}

std::vector<MemberReport> membersNotServing(const Greetings& hosts) {
  std::vector<registry::HostIdentity> said;
  for (const auto& [host, hello] : hosts)
    if (hello.membership) said.push_back({host, acceptorOf(hello)});
  const auto newest = registry::newestMembership(said, registry::clusterOfMost(said));
  std::vector<MemberReport> found;
  if (!newest || !*newest) return found;
  for (const Member& member : registry::membersOf(**newest)) {
    const auto host = hosts.find(member.host);
    if (host == hosts.end()) continue;
    MemberReport report = judgeMember(**newest, member, acceptorOf(host->second));
    if (report.role == "leaving") continue;
    if (report.state == MemberState::kNotServing || report.state == MemberState::kOtherDisk)
      found.push_back(std::move(report));
  }
  return found;
}

namespace {

bool takesPart(const MemberReport& member) {
  return member.state == MemberState::kOk || member.state == MemberState::kBehind;
}

}  // namespace

size_t RegistryReport::usable() const {
  return static_cast<size_t>(std::count_if(members.begin(), members.end(), takesPart));
}

size_t RegistryReport::majority() const {
  return membership ? registry::quorumSize(membership->now) : 0;
}

std::string RegistryReport::needed() const {
  if (membership && membership->old)
    return "it takes a majority of the old and a majority of the new";
  return fmt::format("{} {} a majority", majority(), majority() == 1 ? "is" : "are");
}

Result<RegistryReport> examineRegistry(registry::QuorumRegisters& registers) {
  RegistryReport report;
  CCTL_TRY(report.membership, registers.membership());
  if (!report.membership) return report;
  CCTL_CHECK(registry::refuseSealed(*report.membership));
  const std::vector<Member> members = registry::membersOf(*report.membership);
  const registry::Identities answers = registers.identities(registry::hostsOf(members));
  for (const Member& member : members)
    report.members.push_back(judgeMember(*report.membership, member, answers.at(member.host)));
  report.quorum = registry::isQuorum(*report.membership, [&](const Member& member) {
    const auto at = std::find_if(report.members.begin(), report.members.end(),
                                 [&](const MemberReport& one) { return one.member == member; });
    return takesPart(*at);
  });
  std::map<std::string, Error> silent;
  for (const auto& [host, answer] : answers)
    if (!answer) silent.emplace(host, answer.error());
  report.refuses_login = !report.quorum && registry::findRefusedLogin(silent, members.size());
  std::vector<Member> lost;
  for (const MemberReport& member : report.members)
    if (member.state == MemberState::kOtherDisk) lost.push_back(member.member);
  if (const std::string way = registry::wayWithout(lost, *report.membership); !way.empty())
    for (MemberReport& member : report.members)
      if (member.state == MemberState::kOtherDisk)
        member.why = "its registry state was lost or is another's; " + way;
  return report;
}

Result<std::vector<Member>> membersAfter(const std::vector<Member>& members,
                                         const MembersWish& wish,
                                         const std::vector<Member>& added) {
  std::vector<Member> wanted;
  for (const Member& member : members) {
    const auto isNew = [&](const Member& one) { return one == member; };
    if (!contains(wish.remove, member.host) || std::any_of(added.begin(), added.end(), isNew))
      wanted.push_back(member);
  }
  for (const Member& member : added) {
    const auto same = [&](const Member& one) { return one.host == member.host; };
    const auto at = std::find_if(wanted.begin(), wanted.end(), same);
    if (at == wanted.end())
      wanted.push_back(member);
    else if (*at != member)
      return fail(Code::kBadInput,
                  "{} is a member already, with a state that it has lost; readmit it with "
                  "'clusterctl registry members replace {}'",
                  member.host, member.host);
  }
  std::map<std::string, std::string> hosts;  // by acceptor
  for (const Member& member : wanted)
    if (const auto [at, fresh] = hosts.emplace(member.acceptor, member.host); !fresh)
      return fail(Code::kBadInput,
                  "{} and {} keep one and the same state: two names for one machine, or copies of "
                  "its disk; correct the address, or bootstrap the copy again",
                  at->second, member.host);
  if (mayCount(wanted.size())) return wanted;
  return fail(wrongCount(wanted.size()));
}

Result<std::vector<std::string>> planMembers(registry::QuorumRegisters& registers,
                                             const MembersWish& wish) {
  CCTL_TRY(const Membership now, membershipOf(registers));
  CCTL_CHECK(checkNamed(now, wish));
  CCTL_TRY(const RegistryReport report, examineRegistry(registers));
  if (!report.quorum)
    return fail(Code::kNoQuorum,
                "the members cannot be changed: {} of {} serve, and {}; see 'clusterctl registry "
                "status'",
                report.usable(), report.members.size(), report.needed());
  std::vector<std::string> hosts;
  for (const Member& member : now.now.members)
    if (!contains(wish.remove, member.host)) hosts.push_back(member.host);
  for (const std::string& host : wish.add)
    if (!contains(hosts, host)) hosts.push_back(host);
  if (!mayCount(hosts.size())) return fail(wrongCount(hosts.size()));
  for (const auto& [host, answer] : registers.identities(wish.add)) {
    if (!answer && answer.error().code == Code::kNotFound) continue;  // a shim would be placed
    if (!answer) return fail(answer.error());
    const auto member = registry::admissible(identityOf(host, answer), now);
    const bool may_discard = wish.discard && !member && member.error().code == Code::kRefused;
    if (!member && !may_discard) return fail(member.error());
  }
  return hosts;
}

Result<Membership> changeMembers(registry::QuorumRegisters& registers, const MembersWish& wish) {
  CCTL_TRY(const Membership before, membershipOf(registers));
  CCTL_CHECK(checkNamed(before, wish));
  CCTL_CHECK(finishEarlierChange(registers, before, wish));
  CCTL_TRY(const Membership stable, membershipOf(registers));
  CCTL_TRY(const std::vector<Member> added, admit(registers, wish, stable));
  const auto wanted = [&](const std::vector<Member>& members) {
    return membersAfter(members, wish, added);
  };
  CCTL_CHECK(registers.changeMembers(wanted));
  return membershipOf(registers);
}

namespace {

// A host that left the registry, or was a member of one before it, keeps what it held then: only
// those that registry.hosts names say which registry is to go on.
Result<std::string> clusterToRecover(const std::vector<registry::HostIdentity>& named,
                                     const std::vector<registry::HostIdentity>& all) {
  CCTL_TRY(const auto newest, registry::newestMembership(named, registry::clusterOfMost(named)));
  if (newest && registry::isUnopened(*newest))
    return fail(Code::kRefused,
                "the data of the registry is still in etcd, because a migration is incomplete; run "
                "'clusterctl registry migrate --to builtin' again");
  if (newest) return newest->cluster;
  std::vector<std::string> others;
  for (const registry::HostIdentity& host : all)
    if (host.reply && host.reply->membership) others.push_back(host.host);
  if (others.empty())
    return fail(Code::kNotFound, "none of the hosts that answer holds a registry to recover");
  return fail(Code::kRefused,
              "no host of registry.hosts that answers holds the registry. What {0} kept is from "
              "when it was a member: whatever changed after it left would be undone. Bring one of "
              "registry.hosts back; to go on with the old state all the same, name {0} there",
              fmt::join(others, ", "));
}

// Of a change of members that did not end, planRecovery() tells.
Result<void> checkIsNoMember(const registry::HostIdentity& host) {
  if (!host.reply || !host.reply->membership || host.reply->membership->old ||
      !registry::isMember(*host.reply->membership, host.reply->acceptor))
    return {};
  return fail(Code::kRefused,
              "{} answers as a member, and --add is for hosts that hold nothing: leave it out. "
              "'clusterctl registry status' tells whether there is anything to recover",
              host.host);
}

}  // namespace

Result<registry::Beginning> planRegistryRecovery(registry::QuorumRegisters& registers,
                                                 const Inventory& inventory,
                                                 const std::vector<std::string>& fresh,
                                                 bool was_restored) {
  std::vector<std::string> hosts;
  for (const HostName& host : inventory.host_order) hosts.push_back(host.str());
  std::vector<registry::HostIdentity> all, held, named, added;
  for (const auto& [host, answer] : registers.identities(hosts)) {
    all.push_back(identityOf(host, answer));
    const auto& members = inventory.registry_hosts;
    const bool is_named =
        std::find(members.begin(), members.end(), HostName(host)) != members.end();
    if (contains(fresh, host)) {
      if (is_named) CCTL_CHECK(checkIsNoMember(all.back()));
      continue;
    }
    held.push_back(all.back());
    if (is_named) named.push_back(all.back());
  }
  CCTL_TRY(const std::string cluster, clusterToRecover(named, all));
  const auto isOther = [&](const registry::HostIdentity& host) {
    return host.reply && host.reply->membership && host.reply->membership->cluster != cluster;
  };
  held.erase(std::remove_if(held.begin(), held.end(), isOther), held.end());
  for (const auto& [host, answer] : registers.identities(fresh))
    added.push_back(identityOf(host, answer));
  CCTL_TRY(registry::Beginning beginning, registry::planRecovery(held, added, was_restored));
  // Every survivor decides and is carried over from, but the members are to be an odd number.
  std::vector<Member>& members = beginning.first.now.members;
  const size_t all_of_them = members.size();
  while (!mayCount(members.size()) && members.size() > 1) members.pop_back();
  const auto isMember = [&](const std::string& host) {
    return std::any_of(members.begin(), members.end(),
                       [&](const Member& member) { return member.host == host; });
  };
  if (!std::all_of(fresh.begin(), fresh.end(), isMember)) return fail(wrongCount(all_of_them));
  return beginning;
}

Result<void> checkRecoveryStands(registry::QuorumRegisters& registers,
                                 const registry::Beginning& planned, const Inventory& inventory,
                                 const std::vector<std::string>& fresh, bool was_restored) {
  registers.retryAbsent();
  CCTL_TRY(const registry::Beginning now,
           planRegistryRecovery(registers, inventory, fresh, was_restored));
  if (now.council == planned.council && now.first == planned.first) return {};
  return fail(Code::kRefused,
              "other members answer than when it was asked whether to recover: nothing was "
              "changed; look at 'clusterctl registry status', then run it again");
}

}  // namespace cctl::ops
