// A quorum can carry every register through a membership change without the joining members. This
// brings them up to date before the leaving members are released.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "registry/quorum_registers.h"

namespace cctl::registry {

// By key, the ballot under which a quorum accepted the register during the change.
using CarriedBallots = std::map<std::string, Ballot>;

// Runs a MembershipChange, but reports kDone each time its next step would end a joint membership.
class PausingChange {
 public:
  // Both must outlive it.
  PausingChange(MembershipChange& change, const View& view) : change_(change), view_(view) {}

  Next next() const { return isPaused() ? Next::kDone : change_.next(); }
  const Goal& goal() const { return change_.goal(); }
  const Error& error() const { return change_.error(); }
  void onOutcome(const Outcome& outcome);
  void onListing(const Listing& listing) { change_.onListing(listing); }

  bool isPaused() const;
  // Allows the step, and returns what was carried since the last pause.
  CarriedBallots resume();

 private:
  MembershipChange& change_;
  const View& view_;
  CarriedBallots carried_;
};

// The members of `now` that are not in `old`.
std::vector<Member> joiningMembers(const Membership& membership);

// Has a quorum accept a register again. The request goes to every member.
using CarryRegister = std::function<Result<void>(const std::string& key)>;

// Returns once each joining member has every register on its disk, at least as new as `carried`.
// `timeout` is for one request. kPartial: a member cannot be brought that far.
[[nodiscard]] Result<void> catchUpJoining(AcceptorLinks& links, const Membership& joint,
                                          const CarriedBallots& carried, const CarryRegister& carry,
                                          Millis timeout);

}  // namespace cctl::registry
