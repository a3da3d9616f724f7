// Who decides: quorums of a membership, the steps from one to the next, and how the register
// `config` says it. Pure.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/result.h"
#include "protocol/acceptor.h"

namespace cctl::registry {

using protocol::Epoch;
using protocol::Member;
using protocol::MemberSet;
using protocol::Membership;

inline constexpr const char* kConfigKey = "config";

using MemberTest = std::function<bool(const Member&)>;

// How many members of a set must say so.
size_t quorumSize(const MemberSet& set);
bool isQuorum(const MemberSet& set, const MemberTest& says);
// In every set that has a say: while members change, in the old and in the new one.
bool isQuorum(const Membership& membership, const MemberTest& says);

// Everyone who has a say, each once, those of `now` first.
std::vector<Member> membersOf(const Membership& membership);
std::vector<std::string> hostsOf(const std::vector<Member>& members);
// Whether its members are on just these hosts, in any order.
bool isKeptBy(const MemberSet& set, std::vector<std::string> hosts);
bool isMember(const Membership& membership, const std::string& acceptor);
bool isMember(const MemberSet& set, const std::string& acceptor);

// The way on, in words, where so many members have lost their state that the others can never be a
// quorum again; empty: they can, and admit them anew.
std::string wayWithout(const std::vector<Member>& lost, const Membership& membership);

// The next step of a change: both sets decide together, then the new one alone.
Membership beginChange(const Membership& stable, std::vector<Member> members);
Membership finishChange(const Membership& joint);
// The same members, after a step that `config` had and that nobody takes part in. It is at most one
// ahead of them, and this epoch behind it: no two memberships share one.
Membership standAgain(const Membership& membership);

// What a founding is decided by: all of `members`, in epoch INCARNATION.0.
Membership foundingOf(uint64_t incarnation, std::vector<Member> members);

// A revision as it is made or carried over in an incarnation: higher than all of those before it,
// also than those that were lost with their members. Hosts, and the programs that follow names,
// take only what rises. Those of the first incarnation begin with 1.
uint64_t raisedTo(uint64_t incarnation, uint64_t revision);
// Of a revision, or a fencing token; 0 for 0.
uint64_t incarnationOf(uint64_t revision);

// Tells the acceptor of that UUID who the members are.
protocol::AcceptorRequest installing(const Membership& membership, const std::string& acceptor);

// The value of `config`.
JsonText encodeConfig(const Membership& membership);
// kRefused for a newer format.
[[nodiscard]] Result<Membership> decodeConfig(const JsonText& value);

}  // namespace cctl::registry
