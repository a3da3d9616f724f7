#include "ops/artifacts/chain_run.h"

#include <algorithm>
#include <atomic>
#include <memory>
#include <mutex>
#include <utility>

#include "base/digest.h"
#include "ops/artifacts/chained_push.h"
#include "ops/artifacts/throttle.h"
#include "ops/artifacts/upload.h"
#include "ops/core/host_errors.h"
#include "protocol/chain.h"
#include "protocol/pack.h"

namespace cctl::ops {
namespace {

constexpr Millis kChainTick{20};
constexpr Millis kAskLockedHostEvery{200};
constexpr Millis kLastReportWithin{3'000};  // after a host's upload has ended
constexpr Millis kChainSessionSilence{30'000};

// The first push, the director, each host's reports and each installation have a thread.
class ChainRun {
 public:
  ChainRun(Operation& operation, const std::vector<ChainMember>& members,
           const ChainSetting& setting)
      : operation_(operation), members_(members), setting_(setting), states_(members.size()) {}

  ChainEnd run() {
    runTogether(operation_, {[this] { pushToFirst(); }, [this] { supplyOthers(); }});
    // The last host has sent nothing, so it is the best source for further hosts.
    for (const size_t index : {first_, members_.size() - 1})
      if (const auto& pushed = states_[index].pushed; pushed && (pushed->kept || !end_.holder))
        end_.holder = {members_[index].host->name, members_[index].service,
                       pushed->sent + pushed->resumed + pushed->passed, pushed->kept};
    return end_;
  }

 private:
  enum class Phase { kChoosing, kChain, kNoChain, kAbandoned };
  struct State {
    ChainFacts facts{};
    int port = 0;
    uint64_t first_offset = 0;
    std::string problem{};  // why it is gone
    // The last request, and whether it waits for the end of an upload or for a busy connection.
    protocol::ChainFetchRequest fetch{};
    std::shared_ptr<std::atomic<bool>> is_unsent = std::make_shared<std::atomic<bool>>(false);
    bool has_fetched = false;
    bool is_due = false;  // for a push
    bool has_left = false;
    std::shared_ptr<CancelToken> push{};  // set while one runs
    std::optional<Timer> since_push{};    // set once one has ended by itself
    std::optional<PushOutcome> pushed{};
  };
  using Lock = std::unique_lock<std::mutex>;

  // Waits until `is_met` returns true, which runs under the lock. False after Ctrl-C.
  template <typename Condition>
  bool awaitState(Lock& lock, const Condition& is_met) {
    while (!is_met()) {
      lock.unlock();
      const bool has_slept = operation_.runtime().sleep(kChainTick, operation_.cancel).has_value();
      lock.lock();
      if (!has_slept) return false;
    }
    return true;
  }

  void pushToFirst() {
    Lock lock(mutex_);
    push(first_, lock);
    if (phase_ != Phase::kChoosing) return;
    end_.has_first_failed = !states_[first_].pushed;
    phase_ = end_.has_first_failed ? Phase::kAbandoned : Phase::kNoChain;
  }

  // A host may need another form than the chain's pack, for example after its disk has filled up.
  // That upload would feed no other host, so the host leaves, and gets it after the chain.
  Result<void> leaveUnlessChainPack(State& state, const ChosenPack* chosen) {
    if (phase_ != Phase::kChain || is_directed_ || state.facts.offset == serve_.size ||
        (chosen != nullptr && chosen->pack.id == serve_.id))
      return {};
    state.facts.is_gone = true;
    state.push->cancel();
    return fail(Code::kCancelled, "interrupted");
  }

  // A push calls this again if it tries another form.
  Result<void> onChoice(State& state, const ChosenPack* chosen) {
    Lock lock(mutex_);
    if (phase_ != Phase::kChoosing) return leaveUnlessChainPack(state, chosen);
    if (chosen != nullptr) effort_ = chosen->effort;
    const bool is_worth =
        chosen != nullptr && isWorthAChain(chosen->pack.size, members_.size() - first_);
    phase_ = is_worth ? Phase::kChain : Phase::kNoChain;
    if (!setting_.only_pack.empty() && (!is_worth || chosen->pack.id != setting_.only_pack))
      phase_ = Phase::kAbandoned;
    if (phase_ == Phase::kNoChain) return {};
    if (phase_ == Phase::kChain) {
      const PortRange& pool = operation_.inventory().ports;
      serve_ = {.id = chosen->pack.id,
                .size = chosen->pack.size,
                .sha256 = chosen->pack.sha256,
                .key = randomHex(32),
                .pool_low = pool.first,
                .pool_high = pool.last,
                .unpacked_size = chosen->unpacked_size,
                .rate = uploadThrottle().rate()};
      packed_list_ = {protocol::digestOfPackList(chosen->pack.file.get()), chosen->files};
      std::ranges::sort(packed_list_.files);
      is_first_waiting_ = true;
      awaitState(lock, [&] { return state.is_due || state.has_left || is_directed_; });
      is_first_waiting_ = false;
      if (std::exchange(state.is_due, false)) return {};
    }
    state.push->cancel();
    return fail(Code::kCancelled, "interrupted");
  }

  void push(size_t index, Lock& lock) {
    State& state = states_[index];
    state.is_due = false;
    const auto cancel = state.push = std::make_shared<CancelToken>(operation_.cancel);
    Operation own = operation_;
    own.cancel = cancel.get();
    ChainedPush chained{own, members_.size() - first_};
    chained.crosses_zones = std::ranges::any_of(members_, [&](const ChainMember& member) {
      return member.place.zone != members_.front().place.zone;
    });
    chained.effort = effort_;
    if (phase_ == Phase::kChain) chained.packed_list = &packed_list_;
    chained.stored_before = [&]() -> std::optional<uint64_t> {
      const Lock again(mutex_);
      return state.has_fetched ? std::optional(state.first_offset) : std::nullopt;
    };
    Relay relay = Relay::kNo;
    const bool keeps = setting_.has_leader || setting_.staging.has_sequel;
    if (keeps && (index == first_ || index + 1 == members_.size())) relay = Relay::kPossible;
    if (phase_ != Phase::kNoChain)
      chained.on_choice = [&](const ChosenPack* chosen) { return onChoice(state, chosen); };
    if (phase_ == Phase::kChoosing && setting_.has_leader) relay = Relay::kLikely;
    lock.unlock();
    const Result<PushOutcome> pushed =
        setting_.staging.install(*members_[index].host, relay, chained);
    lock.lock();
    if (pushed) state.pushed = *pushed;
    if (pushed || !cancel->cancelled()) state.since_push.emplace(operation_.runtime());
    state.push.reset();
  }

  void supplyOthers() {
    Lock lock(mutex_);
    if (!awaitState(lock, [this] { return phase_ != Phase::kChoosing; })) return;
    const Phase phase = phase_;
    if (phase == Phase::kAbandoned || (phase == Phase::kNoChain && setting_.has_leader)) return;
    // Without a chain, the other hosts need not wait for the first one's upload.
    is_directed_ = phase == Phase::kNoChain;
    for (size_t i = first_ + 1; i < states_.size(); ++i) states_[i].is_due = is_directed_;
    lock.unlock();
    std::vector<std::function<void()>> tasks;
    if (phase == Phase::kChain) {
      tasks = {[this] { direct(); }, [this] { testSecondLink(); }};
      for (size_t i = 0; i < members_.size(); ++i) tasks.emplace_back([this, i] { follow(i); });
    }
    tasks.insert(tasks.end(), std::min(members_.size(), operation_.fleet.forks()),
                 [this] { pushWhenDue(); });
    runTogether(operation_, tasks);
  }

  void pushWhenDue() {
    Lock lock(mutex_);
    for (;;) {
      auto due = states_.end();
      const auto has_work_or_end = [&] {
        due =
            std::ranges::find_if(states_, [](const State& one) { return one.is_due && !one.push; });
        return due != states_.end() || is_directed_;
      };
      if (!awaitState(lock, has_work_or_end) || due == states_.end()) return;
      if (due->since_push)
        due->is_due = false;
      else
        push(static_cast<size_t>(due - states_.begin()), lock);
    }
  }

  // Keeps the host's listener open until the chain ends.
  void follow(size_t index) {
    const ChainMember& member = members_[index];
    State& state = states_[index];
    protocol::ChainServeRequest request = serve_;
    request.service = member.service.str();
    request.address = member.host->published_address;
    request.is_kept = member.place.is_seed;
    const auto on_report = [&](const protocol::Frame& frame, ShimClient::Upload&) -> Result<void> {
      CCTL_TRY(const auto report, protocol::decodeReply<protocol::ChainReport>(frame.payload));
      const Lock lock(mutex_);
      if (state.facts.reports++ == 0) state.first_offset = report.offset;
      state.port = report.port;
      state.facts.offset = std::min(report.offset, request.size);
      state.facts.hop = report.hop;
      state.facts.is_connected = report.is_connected;
      state.facts.is_broken = !report.problem.empty();
      if (state.facts.is_broken)
        state.problem =
            fmt::format("port {} of {}: {}", state.fetch.port, state.fetch.address, report.problem);
      return {};
    };
    Error error;
    do {
      error = member.host->shim
                  ->call<protocol::Empty>(request, Deadline::in(kChainSessionSilence), &listeners_,
                                          on_report, kChainSessionSilence)
                  .error_or(Error{});
    } while (error.code == Code::kLocked && index > first_ &&
             operation_.runtime().sleep(kAskLockedHostEvery, &listeners_));
    const Lock lock(mutex_);
    state.facts.is_gone = true;
    state.problem = withoutHost(member.host->name, error.message);
    if (error.code == Code::kLocked && index == first_) end_.is_locked = true;
  }

  // A slow upload may be due to the sender's link or to the first host's. Only a test to another
  // host tells which.
  void testSecondLink() {
    constexpr Millis kSample{1'000};
    constexpr uint64_t kSmallestTestedPack = 4U << 20U;
    const auto offsetAfter = [this](Millis time) -> std::optional<uint64_t> {
      if (!operation_.runtime().sleep(time, &listeners_)) return std::nullopt;
      const Lock lock(mutex_);
      return states_[0].facts.offset;
    };
    if (first_ != 0 || serve_.rate != 0 || serve_.size < kSmallestTestedPack) return;
    // The upload's first second would understate its rate.
    const std::optional<uint64_t> before = offsetAfter(kSample);
    const std::optional<uint64_t> offset = offsetAfter(kSample);
    if (!before || !offset || *offset > serve_.size / 8) return;
    const uint64_t rate =
        testDirectRate(serve_.size, bytesPerSecond(*offset - std::min(*before, *offset), kSample),
                       [&](uint64_t bytes) -> std::optional<Millis> {
                         const Timer timer(operation_.runtime());
                         if (!measureLink(*members_[1].host, bytes, &listeners_))
                           return std::nullopt;
                         return timer.elapsed();
                       });
    const Lock lock(mutex_);
    states_[1].facts.direct_rate = rate;
  }

  void direct() {
    operation_.reached("chain");
    std::vector<ChainHost> places;
    places.reserve(members_.size());
    for (const ChainMember& member : members_) places.push_back(member.place);
    ChainDirector director(places, serve_.size, setting_.has_leader);
    const Timer timer(operation_.runtime());
    Lock lock(mutex_);
    awaitState(lock, [&] {
      if (end_.is_locked) return true;
      for (const ChainMove& move : director.step(timer.elapsed(), gatherFacts())) carryOut(move);
      for (size_t i = first_; i < states_.size(); ++i) {
        const State& state = states_[i];
        if (!state.facts.is_gone && !isUploading(i) && state.is_unsent->exchange(false))
          sendFetch(i);
        if (!state.fetch.address.empty())
          operation_.events.onTransfer(members_[i].host->name.str(), state.facts.offset,
                                       serve_.size);
      }
      return director.isDone();
    });
    is_directed_ = true;
    listeners_.cancel();
  }

  // A host whose push has ended without this pack will never have it.
  std::vector<ChainFacts> gatherFacts() const {
    std::vector<ChainFacts> facts;
    for (const State& state : states_) {
      ChainFacts& one = facts.emplace_back(state.facts);
      one.is_gone |= one.offset < serve_.size && state.since_push &&
                     (!state.pushed || state.since_push->elapsed() > kLastReportWithin);
    }
    return facts;
  }

  void carryOut(const ChainMove& move) {
    using enum ChainMove::Kind;
    if (move.host < first_) return;
    State& state = states_[move.host];
    const bool was_fetching = !state.fetch.address.empty();
    state.is_due = move.kind == kUpload || move.kind == kInstall;
    state.has_left = move.kind == kLeave;
    if (move.kind == kInstall) return;
    state.fetch = {members_[move.host].service.str(), move.hop};
    if (move.kind == kFetch) {
      state.fetch.address = members_[move.source].host->published_address;
      state.fetch.port = states_[move.source].port;
      state.has_fetched = true;
      if (isUploading(move.host)) state.push->cancel();
    }
    if (move.kind == kFetch)
      *state.is_unsent = true;
    else if (was_fetching)
      sendFetch(move.host);
    if (move.why.empty() || operation_.isCancelled()) return;
    const std::string name = members_[move.host].host->name.str();
    operation_.events.step(name,
                           fmt::format("gets its own copy, because {}{}", move.why,
                                       state.problem.empty() ? "" : " (" + state.problem + ")"));
    operation_.reached("direct to " + name);
  }

  bool isUploading(size_t index) const {
    return states_[index].push && !(index == first_ && is_first_waiting_);
  }

  void sendFetch(size_t index) {
    members_[index].host->shim->send<protocol::Empty>(
        states_[index].fetch,
        [is_unsent = states_[index].is_unsent](const Result<protocol::Empty>& reply) {
          if (!reply && reply.error().code == Code::kUnreachable) *is_unsent = true;
        });
  }

  Operation& operation_;
  const std::vector<ChainMember>& members_;
  const ChainSetting& setting_;
  const size_t first_ = members_.front().place.is_seed ? 1 : 0;  // that lacks the release
  CancelToken listeners_{operation_.cancel};
  protocol::ChainServeRequest serve_;  // constant from Phase::kChain on
  PackedList packed_list_;             // likewise

  std::mutex mutex_;  // guards what follows; never held while a request waits
  Phase phase_ = Phase::kChoosing;
  std::optional<PackEffort> effort_;
  std::vector<State> states_;
  bool is_first_waiting_ = false;  // in onChoice()
  bool is_directed_ = false;       // no further push becomes due
  ChainEnd end_;
};

}  // namespace

ChainEnd runChain(Operation& operation, const std::vector<ChainMember>& members,
                  const ChainSetting& setting) {
  return ChainRun(operation, members, setting).run();
}

}  // namespace cctl::ops
