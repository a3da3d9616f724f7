#include "registry/quorum_registers.h"

#include <algorithm>
#include <condition_variable>
#include <deque>
#include <set>

#include "base/digest.h"
#include "base/text.h"
#include "registry/acceptor.h"
#include "registry/acceptor_call.h"
#include "registry/batch_read.h"
#include "registry/catch_up.h"
#include "registry/refused_login.h"
#include "registry/seal.h"
#include "registry/write_limits.h"

namespace cctl::registry {
namespace {

// Whoever is faster so often is at work on the register, and finishes what it finds there.
constexpr int kSettleRaces = 6;
constexpr Millis kLook{200};  // between looks at who is late
constexpr Millis kLate{3'000};

SteadyTime now() { return std::chrono::steady_clock::now(); }

std::set<std::string> asSet(const std::vector<std::string>& names) {
  return {names.begin(), names.end()};
}

protocol::RegisterValue valueOf(const Outcome& outcome) {
  std::string doubt;
  if (!outcome.contradicting.empty())
    doubt = fmt::format("{} hold different values of one write: the stored data was altered",
                        fmt::join(outcome.contradicting, " and "));
  return {outcome.state.revision, outcome.state.value, outcome.age, std::move(doubt)};
}

// A host answers with an error, or says that it cannot serve.
std::string silenceOf(const Result<AcceptorReply>& answer) {
  if (!answer) return answer.error().message;
  return answer->refusal == Refusal::kNone ? "" : answer->why;
}

// Of all of them, each on a line; kCancelled when that is why.
Result<std::string> silencesOf(const Identities& answers) {
  std::string silent;
  for (const auto& [host, answer] : answers) {
    if (!answer && answer.error().code == Code::kCancelled) return fail(answer.error());
    if (const std::string why = silenceOf(answer); !why.empty())
      silent += "\n  " + about(host, why);
  }
  return silent;
}

HostIdentity identityOf(const Identities::value_type& one) {
  return {one.first, one.second ? std::optional(*one.second) : std::nullopt};
}

uint64_t newestIncarnation(const Identities& answers) {
  uint64_t newest = 0;
  for (const auto& [host, answer] : answers) {
    if (!answer) continue;
    newest = std::max(newest, answer->incarnation);
    if (answer->membership) newest = std::max(newest, answer->membership->epoch.incarnation);
  }
  return newest;
}

}  // namespace

// What came back for one operation, from any thread. Late answers find nobody who reads them.
class QuorumRegisters::Inbox {
 public:
  struct Letter {
    std::string from;  // an acceptor's UUID, or a host's name
    Result<AcceptorReply> answer;
  };

  void put(Letter letter) {
    {
      const std::lock_guard lock(mutex_);
      letters_.push_back(std::move(letter));
    }
    arrived_.notify_one();
  }
  // Nothing when `until` has come.
  std::optional<Letter> take(AcceptorLinks& links, SteadyTime until = SteadyTime::max()) {
    std::unique_lock lock(mutex_);
    const auto any = [this] { return !letters_.empty(); };
    while (!arrived_.wait_until(lock, std::min(until, now() + kLook), any)) {
      if (now() >= until) return std::nullopt;
      lock.unlock();
      links.tellLate();
      lock.lock();
    }
    Letter letter = std::move(letters_.front());
    letters_.pop_front();
    return letter;
  }

 private:
  std::mutex mutex_;
  std::condition_variable arrived_;
  std::deque<Letter> letters_;
};

// Of commits, for acceptors. They need not know: it saves the next proposer to finish what is
// finished already. So they go out with the next operation, or at the end: what comes of a commit
// (whoever is told of the new value) does not queue behind them.
class QuorumRegisters::Notices {
 public:
  void hold(Send send) {
    const std::lock_guard lock(mutex_);
    held_.push_back(std::move(send));
  }
  std::vector<Send> takeHeld() {
    const std::lock_guard lock(mutex_);
    return std::exchange(held_, {});
  }
  // How many acceptors have not yet said that they heard.
  void begin() {
    const std::lock_guard lock(mutex_);
    ++open_;
  }
  void end() {
    const std::lock_guard lock(mutex_);
    if (--open_ == 0) none_.notify_all();
  }
  void waitForAll(Millis most) {
    std::unique_lock lock(mutex_);
    none_.wait_for(lock, most, [this] { return open_ == 0; });
  }

 private:
  std::mutex mutex_;
  std::condition_variable none_;
  std::vector<Send> held_;
  int open_ = 0;
};

QuorumRegisters::QuorumRegisters(AcceptorLinks& links, QuorumOptions options)
    : links_(links),
      options_(std::move(options)),
      notices_(std::make_shared<Notices>()),
      view_(Membership{}, randomness_) {
  view_.ageless_prefixes = options_.ageless_prefixes;
}

QuorumRegisters::~QuorumRegisters() {
  sendNotices(notices_->takeHeld());
  notices_->waitForAll(Millis(100));
}

// ---- running the machines ----------------------------------------------------------------------

void QuorumRegisters::sendNotices(const std::vector<Send>& sends) {
  for (const Send& send : sends) {
    notices_->begin();
    links_.send(send.to.host, send.request,
                [notices = notices_](const Result<AcceptorReply>&) { notices->end(); });
  }
}

void QuorumRegisters::perform(const std::vector<Send>& sends, const std::shared_ptr<Inbox>& inbox) {
  for (const Send& send : sends) {
    if (send.notice) {
      notices_->hold(send);
      continue;
    }
    links_.send(send.to.host, send.request,
                [inbox, from = send.to.acceptor](Result<AcceptorReply> answer) {
                  inbox->put({from, std::move(answer)});
                });
  }
}

// The machine is this thread's own; what it shares with others is the view.
template <typename Machine>
QuorumRegisters::Losses QuorumRegisters::drive(Machine& machine) {
  const auto inbox = std::make_shared<Inbox>();
  const SteadyTime deadline = now() + options_.operation;
  SteadyTime late = now() + kLate;
  std::optional<SteadyTime> wake;
  Losses losses;
  const auto act = [&](const auto& step) {
    Actions actions;
    {
      const std::lock_guard lock(mutex_);
      actions = step();
    }
    if (actions.wake) wake = actions.wake;
    perform(actions.sends, inbox);
  };
  sendNotices(notices_->takeHeld());
  act([&] { return machine.start(now()); });
  while (!machine.finished()) {
    auto letter = inbox->take(links_, std::min({deadline, late, wake.value_or(deadline)}));
    if (now() >= late) {
      links_.tellUndecided(kLate);
      late = SteadyTime::max();
      if (!letter) continue;
    }
    if (!letter && now() >= deadline)
      act([&] { return machine.giveUp(now()); });
    else if (!letter)
      act([&] { return machine.onTimer(now()); });
    else if (letter->answer)
      act([&] { return machine.onReply(letter->from, *letter->answer, now()); });
    else {
      losses[letter->from] = letter->answer.error();
      act([&] { return machine.onLost(letter->from, now()); });
    }
  }
  return losses;
}

Outcome QuorumRegisters::run(Goal goal, View& view) {
  return run(std::move(goal), view, options_.timing);
}

Outcome QuorumRegisters::run(Goal goal, View& view, Timing timing) {
  std::unique_lock lock(mutex_);
  Operation operation(std::move(goal), view, timing);
  lock.unlock();
  const Losses losses = drive(operation);
  Outcome outcome = operation.outcome();
  if (outcome.kind != Outcome::Kind::kDone)
    for (const auto& [acceptor, why] : losses) outcome.why += "\n  " + why.message;
  return outcome;
}

Listing QuorumRegisters::listAll(std::string prefix, View& view) {
  Listing listing(std::move(prefix), view, options_.timing);
  drive(listing);
  return listing;
}

// ---- where the registry is ---------------------------------------------------------------------

// Which registry is this cluster's most of registry.hosts say: one of them may hold another's
// state.
std::string QuorumRegisters::clusterBy(const Identities& answers) const {
  std::vector<HostIdentity> named;
  for (const std::string& host : options_.hosts) {
    const auto at = answers.find(host);
    named.push_back(at == answers.end() ? HostIdentity{host, std::nullopt} : identityOf(*at));
  }
  std::string cluster = clusterOfMost(named);
  if (!cluster.empty() || !options_.are_hosts_default) return cluster;
  std::vector<HostIdentity> all;
  for (const auto& one : answers) all.push_back(identityOf(one));
  return clusterOfMost(all);
}

Result<std::optional<Membership>> QuorumRegisters::membershipBy(const Identities& answers) const {
  std::vector<HostIdentity> said;
  for (const auto& one : answers) said.push_back(identityOf(one));
  return newestMembership(said, clusterBy(answers));
}

// True once no more answers are needed: what is known makes a quorum.
bool QuorumRegisters::isEnough(const Identities& answers) const {
  if (clusterBy(answers).empty()) return false;
  const auto known = membershipBy(answers);
  return known && *known && isQuorum(**known, [&](const Member& member) {
           const auto at = answers.find(member.host);
           return at != answers.end() && at->second.has_value();
         });
}

// Asks the hosts of the inventory, and those that these name as members, until a quorum has
// answered or nobody is left to ask. The others are then waited for only as long again: a quorum
// that was lost, and came back after the registry was recovered without it, does not know that.
// `deadline` is extended while a host is being connected to.
Result<void> QuorumRegisters::locateOnce(SteadyTime deadline) {
  const SteadyTime began = now();
  const auto inbox = std::make_shared<Inbox>();
  std::set<std::string> asked;
  const auto ask = [&](const std::string& host) {
    if (!asked.insert(host).second) return;
    links_.identify(host, [inbox, host](Result<AcceptorReply> answer) {
      inbox->put({host, std::move(answer)});
    });
  };
  for (const std::string& host : options_.hosts) ask(host);
  Identities answers;
  SteadyTime until = SteadyTime::max();
  while (answers.size() < asked.size()) {
    if (!isEnough(answers))
      until = SteadyTime::max();
    else if (until == SteadyTime::max())
      until = now() + (now() - began);
    const bool is_connecting = std::any_of(asked.begin(), asked.end(), [&](const auto& host) {
      return !answers.contains(host) && links_.isConnecting(host);
    });
    if (is_connecting) deadline = now() + options_.operation;
    auto letter = inbox->take(links_, std::min(until, deadline));
    if (!letter && is_connecting && now() < until) continue;
    if (!letter) break;
    if (letter->answer && letter->answer->membership)
      for (const Member& member : membersOf(*letter->answer->membership)) ask(member.host);
    answers.emplace(letter->from, std::move(letter->answer));
    if (options_.are_hosts_default && answers.size() == asked.size() && clusterBy(answers).empty())
      for (const std::string& host : options_.others) ask(host);
  }
  if (clusterBy(answers).empty())
    for (const std::string& host : options_.others) {
      asked.erase(host);
      answers.erase(host);
    }
  // A host that has not answered may hold a registry, so it must not count as empty.
  for (const std::string& host : asked)
    answers.emplace(host, fail(noAnswer(host, options_.operation)));
  return judge(answers);
}

Result<void> QuorumRegisters::judge(const Identities& answers) {
  CCTL_TRY(const std::string silent, silencesOf(answers));
  CCTL_TRY(const std::optional<Membership> known, membershipBy(answers));
  if (known) {
    adopt(*known);
  } else if (silent.empty()) {
    known_ = Known::kUnborn;
  } else {
    Losses losses;
    for (const auto& [host, answer] : answers)
      if (!answer) losses.emplace(host, answer.error());
    if (const auto refused = findRefusedLogin(losses, answers.size())) return fail(*refused);
    return fail(Code::kNoQuorum,
                "no host that answers knows of a registry; to confirm that there is none yet, all "
                "of {} must answer:{}",
                fmt::join(options_.hosts, ", "), silent);
  }
  return {};
}

void QuorumRegisters::adopt(const Membership& membership) {
  const std::lock_guard lock(mutex_);
  (void)view_.adopt(membership);
  known_ = Known::kMembership;
}

// Callers set `deadline` before they wait for `locating_`, so that their waits do not add up.
Result<void> QuorumRegisters::locate(SteadyTime deadline) {
  return known_ == Known::kNothing ? locateOnce(deadline) : Result<void>();
}

// While a change is under way the inventory may already be the new one, or still the old one.
Result<void> QuorumRegisters::checkHosts() {
  const std::lock_guard lock(mutex_);
  const Membership& membership = view_.membership();
  if (isKeptBy(membership.now, options_.hosts)) return {};
  CCTL_CHECK(refuseSealed(membership));
  if (options_.are_hosts_default) return {};
  if (membership.old && isKeptBy(*membership.old, options_.hosts)) return {};
  return fail(Code::kBadInput,
              "registry.hosts in the inventory of {} is {}, but the registry of this cluster is "
              "kept by {}; write these into cluster.yaml, or change the members with 'clusterctl "
              "registry members' (an edit changes nothing by itself)",
              options_.cluster, fmt::join(options_.hosts, ", "),
              fmt::join(hostsOf(membership.now.members), ", "));
}

Result<void> QuorumRegisters::begin(bool to_write) {
  const SteadyTime deadline = now() + options_.operation;
  const std::lock_guard lock(locating_);
  CCTL_CHECK(locate(deadline));
  if (known_ == Known::kUnborn && !options_.founds_anew) CCTL_CHECK(checkNeverFounded());
  if (known_ == Known::kUnborn && to_write) CCTL_CHECK(found());
  if (known_ != Known::kMembership || hosts_agreed_) return {};
  CCTL_CHECK(checkHosts());
  hosts_agreed_ = true;
  return {};
}

// ---- the beginning -----------------------------------------------------------------------------

Identities QuorumRegisters::identities(const std::vector<std::string>& hosts) {
  sendNotices(notices_->takeHeld());  // else they would name our own writes as open
  const auto inbox = std::make_shared<Inbox>();
  const std::set<std::string> asked = asSet(hosts);
  for (const std::string& host : asked)
    links_.send(host, AcceptorRequest{}, [inbox, host](Result<AcceptorReply> answer) {
      inbox->put({host, std::move(answer)});
    });
  const SteadyTime deadline = now() + options_.operation;
  Identities answers;
  while (answers.size() < asked.size()) {
    auto letter = inbox->take(links_, deadline);
    if (!letter) break;
    answers.emplace(letter->from, std::move(letter->answer));
  }
  for (const std::string& host : asked)
    answers.emplace(host, fail(noAnswer(host, options_.operation)));
  return answers;
}

// registry.hosts that were all replaced by others would found a second registry beside the first.
// Who left it earlier believes in members that have left since: the newest word counts.
Result<void> QuorumRegisters::refuseSecond(const Identities& others) const {
  std::map<std::string, std::pair<std::string, Membership>> newest;  // by cluster; who says so
  for (const auto& [host, answer] : others) {
    if (!answer || !answer->membership) continue;
    const Membership& said = *answer->membership;
    const auto [at, fresh] = newest.try_emplace(said.cluster, host, said);
    if (!fresh && said.epoch > at->second.second.epoch) at->second = {host, said};
  }
  const std::set<std::string> hosts = asSet(options_.hosts);
  for (const auto& [cluster, word] : newest) {
    const auto& [host, membership] = word;
    // Nothing is decided without these, and all of them have lost their state: nobody keeps that
    // registry any more.
    const std::vector<Member>& members = membership.now.members;
    if (std::all_of(members.begin(), members.end(),
                    [&](const Member& member) { return hosts.contains(member.host); }))
      continue;
    return fail(Code::kBadInput,
                "registry.hosts in the inventory of {} is {}, and these hold nothing, but the "
                "registry of this cluster is kept by {} ({} says so); write these into "
                "cluster.yaml, or change the members with 'clusterctl registry members'. If {} was "
                "away when it was replaced, it does not know: remove shim/acceptor there, under "
                "the cluster's root",
                options_.cluster, fmt::join(options_.hosts, ", "),
                fmt::join(hostsOf(members), ", "), host, host);
  }
  return {};
}

// Hosts may remember the names or orders of a registry that nobody holds anything of any more. The
// single store of earlier versions is no such loss: the first write takes it over.
Result<void> QuorumRegisters::checkNeverFounded() {
  if (never_founded_) return {};
  const Identities others = identities(options_.others);
  CCTL_CHECK(refuseSecond(others));
  const Identities members = identities(options_.hosts);
  CCTL_TRY(const std::optional<Membership> founded, membershipBy(members));
  if (founded) {  // by somebody else, since they were looked for
    adopt(*founded);
    return {};
  }
  const bool imported = std::any_of(members.begin(), members.end(), [](const auto& one) {
    return one.second && one.second->imported;
  });
  never_founded_ = imported || std::max(newestIncarnation(others), newestIncarnation(members)) == 0;
  if (never_founded_) return {};
  return fail(
      Code::kFailed,
      "every member of the registry ({}) has lost its state, and hosts remember that there was "
      "one; if their disks are merely not mounted, bring them back, else deploy each service again "
      "as 'clusterctl status' shows it: the first deploy initializes a new registry",
      fmt::join(options_.hosts, ", "));
}

// Runs a procedure to its end, what it asks for outside of the lock.
template <typename Procedure>
Result<void> QuorumRegisters::follow(Procedure& procedure, View& view,
                                     std::unique_lock<std::mutex>& lock) {
  while (procedure.next() != Next::kDone) {
    if (procedure.next() == Next::kFailed) return fail(procedure.error());
    const bool is_listing = procedure.next() == Next::kListing;
    const Goal goal = procedure.goal();
    lock.unlock();
    if (is_listing) {
      const Listing listing = listAll("", view);
      lock.lock();
      procedure.onListing(listing);
    } else {
      const Outcome outcome = run(goal, view);
      lock.lock();
      procedure.onOutcome(outcome);
    }
  }
  return {};
}

// The council has a view of its own: it counts other quorums than the registry that comes of it.
Result<void> QuorumRegisters::conduct(const Beginning& beginning, bool forced) {
  std::unique_lock lock(mutex_);
  View council(beginning.council, randomness_);
  council.forced = forced;
  Founding founding(council, beginning.first);
  CCTL_CHECK(follow(founding, council, lock));
  (void)view_.adopt(council.membership());
  known_ = Known::kMembership;
  tellMembers();
  return {};
}

Result<void> QuorumRegisters::found() {
  const Identities others = identities(options_.others);
  CCTL_CHECK(refuseSecond(others));
  const Identities answers = identities(options_.hosts);
  CCTL_TRY(const std::optional<Membership> already, membershipBy(answers));
  if (already) {
    adopt(*already);
    return {};
  }
  CCTL_TRY(const std::string silent, silencesOf(answers));
  if (!silent.empty())
    return fail(Code::kNoQuorum, "the founding of the registry needs all of {}:{}",
                fmt::join(options_.hosts, ", "), silent);
  std::vector<HostIdentity> hosts;
  for (const std::string& host : options_.hosts) hosts.push_back(identityOf(*answers.find(host)));
  // Of a registry whose members were all lost: its orders and names count no more.
  const uint64_t past = std::max(newestIncarnation(others), newestIncarnation(answers));
  CCTL_TRY(const Beginning beginning, planBirth(hosts, randomHex(16), past + 1));
  return conduct(beginning, false);
}

// ---- the registers -----------------------------------------------------------------------------

Error QuorumRegisters::undecided(std::string why, const Losses& losses) const {
  for (const auto& [acceptor, error] : losses) why += "\n  " + error.message;
  return findRefusedLogin(losses, options_.hosts.size()).value_or(noQuorum(why));
}

Result<Outcome> QuorumRegisters::decide(Goal goal) {
  std::unique_lock lock(mutex_);
  Operation operation(std::move(goal), view_, options_.timing);
  lock.unlock();
  const Losses losses = drive(operation);
  const Outcome& outcome = operation.outcome();
  if (outcome.kind == Outcome::Kind::kSurelyNot) return fail(undecided(outcome.why, losses));
  return judged(operation.goal().key, outcome);
}

Result<Outcome> QuorumRegisters::judged(const std::string& key, const Outcome& outcome) {
  if (outcome.kind == Outcome::Kind::kSurelyNot) return fail(noQuorum(outcome.why));
  if (outcome.kind == Outcome::Kind::kUnknown)
    return fail(Code::kUnknownOutcome, "register {}: whether it was written is unknown: {}", key,
                outcome.why);
  return outcome;
}

Result<protocol::RegisterValue> QuorumRegisters::read(const std::string& key) {
  CCTL_CHECK(begin(false));
  if (known_ == Known::kUnborn) return protocol::RegisterValue{};
  CCTL_TRY(const Outcome outcome, decide(Goal{Goal::Kind::kRead, key, 0, {}, {}}));
  return valueOf(outcome);
}

Result<protocol::RegisterWriteReply> QuorumRegisters::write(const std::string& key,
                                                            uint64_t expected, JsonText value) {
  CCTL_CHECK(checkWrite(key, value));
  CCTL_CHECK(begin(true));
  Goal goal{Goal::Kind::kSwap, key, expected, value, {}};
  CCTL_TRY(const Outcome outcome, decide(std::move(goal)));
  if (!outcome.swapped) return protocol::RegisterWriteReply{false, valueOf(outcome)};
  // Others may have written since, which says nothing about this write.
  return protocol::RegisterWriteReply{true, {outcome.made, std::move(value), Millis(0)}};
}

Result<std::vector<std::string>> QuorumRegisters::list(const std::string& prefix) {
  CCTL_CHECK(begin(false));
  if (known_ == Known::kUnborn) return std::vector<std::string>{};
  Listing listing(prefix, view_, options_.timing);
  const Losses losses = drive(listing);
  if (listing.failed()) return fail(undecided(listing.why(), losses));
  return listing.present();
}

Result<RegisterValues> QuorumRegisters::readAll(const ReadSet& wanted) {
  CCTL_CHECK(begin(false));
  RegisterValues values;
  for (const std::string& key : wanted.keys) values[key] = {};
  if (known_ == Known::kUnborn) return values;
  std::unique_lock lock(mutex_);
  BatchRead batch(wanted, view_, options_.timing);
  lock.unlock();
  const Losses losses = drive(batch);
  if (batch.failure()) return fail(undecided(*batch.failure(), losses));
  for (const auto& [key, outcome] : batch.outcomes()) values[key] = valueOf(outcome);
  return values;
}

// ---- looking after it --------------------------------------------------------------------------

Result<std::optional<Membership>> QuorumRegisters::membership() {
  const SteadyTime deadline = now() + options_.operation;
  const std::lock_guard locating(locating_);
  CCTL_CHECK(locate(deadline));
  if (known_ == Known::kUnborn) CCTL_CHECK(checkNeverFounded());
  if (known_ == Known::kUnborn) return std::optional<Membership>();
  const std::lock_guard lock(mutex_);
  return std::optional(view_.membership());
}

// A quorum knows it; the others would only learn it from the next operation.
void QuorumRegisters::tellMembers() {
  std::vector<Send> sends;
  const Membership& membership = view_.membership();
  for (const Member& member : membersOf(membership))
    sends.push_back({member, installing(membership, member.acceptor), true});
  sendNotices(sends);
}

Result<void> QuorumRegisters::changeMembers(const MembershipChange::Wanted& wanted) {
  std::unique_lock lock(mutex_);
  const protocol::Epoch before = view_.membership().epoch;
  MembershipChange change(view_, wanted);
  PausingChange steps(change, view_);
  const auto carry = [this](const std::string& key) -> Result<void> {
    CCTL_CHECK(decide(Goal{Goal::Kind::kCarry, key, 0, {}, {}}));
    return {};
  };
  CCTL_CHECK(follow(steps, view_, lock));
  while (steps.isPaused()) {
    const Membership joint = view_.membership();
    lock.unlock();
    const auto caught_up = catchUpJoining(links_, joint, steps.resume(), carry, options_.operation);
    if (wanted) CCTL_CHECK(caught_up);
    lock.lock();
    CCTL_CHECK(follow(steps, view_, lock));
  }
  if (view_.membership().epoch != before) tellMembers();
  lock.unlock();
  if (change.joint()) tellLeaving(*change.joint());
  return {};
}

// Who leaves keeps what it held, and says who the members are when all of them are lost. It may
// have been slower than the quorum that decided, and nobody tells it later.
void QuorumRegisters::tellLeaving(const Membership& joint) {
  const auto inbox = std::make_shared<Inbox>();
  size_t open = 0;
  for (const Member& member : membersOf(joint)) {
    if (isMember(joint.now, member.acceptor)) continue;
    ++open;
    links_.send(member.host, installing(joint, member.acceptor),
                [inbox, host = member.host](Result<AcceptorReply> answer) {
                  inbox->put({host, std::move(answer)});
                });
  }
  const SteadyTime deadline = now() + options_.operation;
  while (open > 0 && inbox->take(links_, deadline)) --open;
}

Result<void> QuorumRegisters::recover(const Beginning& beginning) {
  const std::lock_guard locating(locating_);
  return conduct(beginning, true);
}

Result<AcceptorReply> QuorumRegisters::discard(const std::string& host,
                                               const std::string& acceptor) {
  AcceptorRequest request;
  request.act = AcceptorAct::kDiscard;
  request.acceptor = acceptor;
  request.forced = true;
  CCTL_TRY(AcceptorReply reply, callAcceptor(links_, host, request, options_.operation));
  if (reply.refusal != Refusal::kNone) return fail(Code::kRefused, "{}: {}", host, reply.why);
  return reply;
}

Result<size_t> QuorumRegisters::settle() {
  CCTL_CHECK(begin(false));
  if (known_ == Known::kUnborn) return size_t{0};
  std::vector<std::string> members;
  {
    const std::lock_guard lock(mutex_);
    members = hostsOf(membersOf(view_.membership()));
  }
  std::set<std::string> open;
  for (const auto& [host, answer] : identities(members))
    if (answer) open.insert(answer->uncommitted.begin(), answer->uncommitted.end());
  Timing timing = options_.timing;
  timing.most_races = kSettleRaces;
  size_t finished = 0;
  for (const std::string& key : open) {
    const Outcome seen = run(Goal{Goal::Kind::kRead, key, 0, {}, {}}, view_, timing);
    if (seen.outrun) continue;  // somebody is at work there
    CCTL_CHECK(judged(key, seen));
    // Most were decided, and whoever is at work has not told the members yet.
    const bool was_decided = seen.kind == Outcome::Kind::kDone && !seen.accepted;
    if (!was_decided) {
      ++finished;
      continue;
    }
    const Outcome told = run(Goal{Goal::Kind::kCarry, key, 0, {}, {}}, view_, timing);
    if (!told.outrun) CCTL_CHECK(judged(key, told));
    // A write that the first look did not come upon.
    if (told.state.revision > seen.state.revision) ++finished;
  }
  return finished;
}

}  // namespace cctl::registry
