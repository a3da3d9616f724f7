#include "registry/membership.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <set>

#include "base/stored_format.h"
#include "protocol/acceptor_fields.h"

namespace cctl::registry {
namespace {

constexpr int kFormat = 2;  // 1 was the single store's
constexpr size_t kMostMembers = 99;
constexpr int kBits = 40;  // of revisions in one incarnation

Result<void> checkSet(const MemberSet& set) {
  std::set<std::string> acceptors;
  for (const Member& member : set.members) acceptors.insert(member.acceptor);
  const bool fits = !set.members.empty() && set.members.size() <= kMostMembers &&
                    acceptors.size() == set.members.size() && acceptors.count("") == 0;
  if (!fits) return fail(Code::kCorrupt, "the members of the registry are not distinct acceptors");
  return {};
}

}  // namespace

size_t quorumSize(const MemberSet& set) {
  return set.all ? set.members.size() : set.members.size() / 2 + 1;
}

bool isQuorum(const MemberSet& set, const MemberTest& says) {
  const auto count = std::count_if(set.members.begin(), set.members.end(), says);
  return !set.members.empty() && static_cast<size_t>(count) >= quorumSize(set);
}

bool isQuorum(const Membership& membership, const MemberTest& says) {
  return isQuorum(membership.now, says) && (!membership.old || isQuorum(*membership.old, says));
}

bool isMember(const MemberSet& set, const std::string& acceptor) {
  return std::any_of(set.members.begin(), set.members.end(),
                     [&](const Member& member) { return member.acceptor == acceptor; });
}

bool isMember(const Membership& membership, const std::string& acceptor) {
  return isMember(membership.now, acceptor) ||
         (membership.old && isMember(*membership.old, acceptor));
}

std::vector<Member> membersOf(const Membership& membership) {
  std::vector<Member> members = membership.now.members;
  if (!membership.old) return members;
  for (const Member& member : membership.old->members)
    if (!isMember(membership.now, member.acceptor)) members.push_back(member);
  return members;
}

std::vector<std::string> hostsOf(const std::vector<Member>& members) {
  std::vector<std::string> hosts;
  for (const Member& member : members) hosts.push_back(member.host);
  return hosts;
}

bool isKeptBy(const MemberSet& set, std::vector<std::string> hosts) {
  std::vector<std::string> members = hostsOf(set.members);
  std::sort(members.begin(), members.end());
  std::sort(hosts.begin(), hosts.end());
  return members == hosts;
}

std::string wayWithout(const std::vector<Member>& lost, const Membership& membership) {
  const bool can_be_quorum = isQuorum(membership, [&](const Member& member) {
    return std::find(lost.begin(), lost.end(), member) == lost.end();
  });
  if (can_be_quorum) return {};
  return fmt::format(
      "a majority has lost it: 'clusterctl registry recover --add {}' continues with the data of "
      "the other members",
      fmt::join(hostsOf(lost), ","));
}

Membership beginChange(const Membership& stable, std::vector<Member> members) {
  Membership joint = stable;
  ++joint.epoch.number;
  joint.old = stable.now;
  joint.now = MemberSet{std::move(members), false};
  return joint;
}

Membership finishChange(const Membership& joint) {
  Membership stable = joint;
  ++stable.epoch.number;
  stable.old.reset();
  return stable;
}

Membership standAgain(const Membership& membership) {
  Membership again = membership;
  again.epoch.number += 2;
  return again;
}

Membership foundingOf(uint64_t incarnation, std::vector<Member> members) {
  return Membership{"", Epoch{incarnation, 0}, MemberSet{std::move(members), true}, std::nullopt};
}

protocol::AcceptorRequest installing(const Membership& membership, const std::string& acceptor) {
  protocol::AcceptorRequest request;
  request.act = protocol::AcceptorAct::kInstall;
  request.acceptor = acceptor;
  request.membership = membership;
  return request;
}

uint64_t raisedTo(uint64_t incarnation, uint64_t revision) {
  const uint64_t base = incarnation << kBits;
  return revision < base ? base + (revision & ((uint64_t{1} << kBits) - 1)) : revision;
}

uint64_t incarnationOf(uint64_t revision) {
  return revision == 0 ? 0 : std::max<uint64_t>(revision >> kBits, 1);
}

JsonText encodeConfig(const Membership& membership) {
  protocol::FieldWriter writer;
  writer("format", kFormat);
  describe(writer, membership);
  return {writer.take()};
}

Result<Membership> decodeConfig(const JsonText& value) {
  CCTL_TRY(const Json json, parseJson(value.text));
  CCTL_CHECK(refuseNewerFormat(json, kFormat, "register config"));
  const auto format = json.is_object() ? json.find("format") : json.end();
  if (format == json.end() || *format != kFormat)
    return fail(Code::kCorrupt,
                "the registry's config is of a format that this clusterctl does not know; use a "
                "newer one");
  CCTL_TRY(Membership membership, protocol::decodeFields<Membership>(json));
  CCTL_CHECK(checkSet(membership.now));
  if (membership.old) CCTL_CHECK(checkSet(*membership.old));
  return membership;
}

}  // namespace cctl::registry
