#include "serve/master/campaign.h"

#include "base/digest.h"

namespace cctl::serve {
namespace {

constexpr Millis kLoopHangs{2'000};
constexpr Millis kRetryElection{100};

}  // namespace

Campaign::Campaign(registry::Registers& registers, const std::string& name,
                   const MasterRuntime& runtime)
    : registers_(registers), runtime_(runtime), election_(name, randomHex(8)) {}

void Campaign::start(OnChange on_change) {
  on_change_ = std::move(on_change);
  turns_->post("turn", Millis(0), [this] { turn({}); });
}

// The campaign's own thread may be waiting for the registry when the lease ends.
void Campaign::noteAlive() {
  const Millis now = runtime_.now();
  alive_at_ = now;
  const std::lock_guard lock(mutex_);
  if (term_ && !election_.leads(now)) std::exchange(term_, nullptr)->cancel.cancel();
}

std::shared_ptr<Term> Campaign::term() const {
  const std::lock_guard lock(mutex_);
  return election_.leads(runtime_.now()) ? term_ : nullptr;
}

void Campaign::turn(const CampaignState& before) {
  const Result<void> stepped = step();
  const CampaignState state = settle(stepped);
  std::unique_lock lock(mutex_);
  const Millis now = runtime_.now();
  const bool may_bid = stepped && now - alive_at_.load() < kLoopHangs;
  const Millis pause = may_bid ? election_.pause(now) : kRetryElection;
  lock.unlock();
  turns_->post("turn", pause, [this, state] { turn(state); });
  if (state != before) on_change_(before, state);
}

Result<void> Campaign::step() {
  std::unique_lock lock(mutex_);
  const Millis now = runtime_.now();
  const std::optional<Election::Bid> bid = election_.bid(now);
  lock.unlock();
  if (bid && now - alive_at_.load() < kLoopHangs) return place(*bid);
  CCTL_TRY(const protocol::RegisterValue value, registers_.read(ops::kLeaderKey));
  CCTL_TRY(const ops::LeaderRecord record, ops::decodeLeader(value));
  lock.lock();
  election_.onSeen(value.revision, record, value.age, runtime_.now());
  return {};
}

Result<void> Campaign::place(const Election::Bid& bid) {
  CCTL_TRY(const auto reply,
           registers_.write(ops::kLeaderKey, bid.expected, ops::encodeLeader(bid.record)));
  CCTL_TRY(const ops::LeaderRecord record, ops::decodeLeader(reply.current));
  const std::lock_guard lock(mutex_);
  if (reply.swapped)
    election_.onWritten(bid, reply.current.revision);
  else
    election_.onSeen(reply.current.revision, record, reply.current.age, runtime_.now());
  return {};
}

CampaignState Campaign::settle(const Result<void>& stepped) {
  const std::lock_guard lock(mutex_);
  const Millis now = runtime_.now();
  const bool leads = election_.leads(now);
  if (term_ && (!leads || term_->number != election_.term()))
    std::exchange(term_, nullptr)->cancel.cancel();
  if (leads && !term_) {
    term_ = std::make_shared<Term>();
    term_->number = election_.term();
  }
  return {election_.leader(now), election_.term(), leads, stepped ? "" : stepped.error().message};
}

void Campaign::resign() {
  if (has_resigned_.exchange(true)) return;
  turns_->stop();
  std::unique_lock lock(mutex_);
  if (term_) std::exchange(term_, nullptr)->cancel.cancel();
  const std::optional<Election::Bid> bid = election_.resignation(runtime_.now());
  lock.unlock();
  if (bid) (void)place(*bid);  // if this fails, the lease expires
}

}  // namespace cctl::serve
