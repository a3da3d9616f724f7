#include "registry/catch_up.h"

#include "base/text.h"
#include "registry/acceptor_call.h"

namespace cctl::registry {
namespace {

constexpr int kCatchUpRounds = 3;

// It installs the membership first. A member that is always slower than the quorum learns it from
// no round, and so refuses every register.
Result<CarriedBallots> missingOn(AcceptorLinks& links, const Member& member,
                                 const Membership& joint, CarriedBallots missing, Millis timeout) {
  CCTL_TRY(AcceptorReply reply,
           callAcceptor(links, member.host, installing(joint, member.acceptor), timeout));
  AcceptorRequest list;
  list.act = AcceptorAct::kList;
  list.acceptor = member.acceptor;
  list.epoch = reply.epoch;  // a later one, if another command has finished the change
  for (bool has_more = reply.epoch >= joint.epoch; has_more; has_more = reply.more) {
    CCTL_TRY(reply, callAcceptor(links, member.host, list, timeout));
    for (const protocol::ListedKey& held : reply.keys) {
      const auto wanted = missing.find(held.key);
      if (wanted != missing.end() && held.accepted >= wanted->second) missing.erase(wanted);
      list.after = held.key;
    }
  }
  if (reply.refusal == Refusal::kNone || reply.refusal == Refusal::kWrongEpoch) return missing;
  return fail(Code::kRefused, "{}: {}", member.host,
              reply.why.empty() ? "has lost its registry state" : reply.why);
}

Result<void> catchUp(AcceptorLinks& links, const Member& member, const Membership& joint,
                     CarriedBallots missing, const CarryRegister& carry, Millis timeout) {
  for (int round = 0;; ++round) {
    CCTL_TRY(missing, missingOn(links, member, joint, std::move(missing), timeout));
    if (missing.empty()) return {};
    if (round == kCatchUpRounds) {
      CCTL_TRY(const AcceptorReply identity, callAcceptor(links, member.host, {}, timeout));
      return fail(Code::kFailed, "{}: has not stored {}{}{}", member.host,
                  counted(missing.size(), "register"), identity.why.empty() ? "" : ": ",
                  identity.why);
    }
    for (const auto& [key, ballot] : missing) CCTL_CHECK(carry(key));
  }
}

}  // namespace

void PausingChange::onOutcome(const Outcome& outcome) {
  if (goal().kind == Goal::Kind::kCarry) carried_[goal().key] = outcome.ballot;
  change_.onOutcome(outcome);
}

bool PausingChange::isPaused() const {
  return !carried_.empty() && change_.next() == Next::kOperation &&
         goal().kind == Goal::Kind::kSwap && view_.membership().old;
}

CarriedBallots PausingChange::resume() { return std::exchange(carried_, {}); }

std::vector<Member> joiningMembers(const Membership& membership) {
  std::vector<Member> joining;
  for (const Member& member : membership.now.members)
    if (membership.old && !isMember(*membership.old, member.acceptor)) joining.push_back(member);
  return joining;
}

Result<void> catchUpJoining(AcceptorLinks& links, const Membership& joint,
                            const CarriedBallots& carried, const CarryRegister& carry,
                            Millis timeout) {
  std::string problems;
  for (const Member& member : joiningMembers(joint)) {
    Result<void> done = catchUp(links, member, joint, carried, carry, timeout);
    if (!done && done.error().code == Code::kCancelled) return done;
    if (!done) problems += "\n  " + done.error().message;
  }
  if (problems.empty()) return {};
  return fail(Code::kPartial,
              "the change of the registry's members to {} is incomplete, because a new member "
              "lacks registers; repair it and repeat the command, or run 'clusterctl sync' to "
              "finish the change anyway{}",
              fmt::join(hostsOf(joint.now.members), ", "), problems);
}

}  // namespace cctl::registry
