#include "shim/links/reach_watch.h"

#include <cstring>
#include <set>

#include "shim/discovery/view_text.h"
#include "shim/supervise/probe.h"

namespace cctl::shim {
namespace {

constexpr Millis kTrialDelay{1'000};
constexpr Millis kTrialsApart{5'000};
constexpr Millis kRefreshTime{100};
constexpr int kFailuresToBlock = 2;
// A full accept queue is as silent as a firewall, but lets a connection in now and then.
constexpr int kSilencesToBlock = 20;
constexpr size_t kMostBlockedListed = 10;

}  // namespace

class ReachWatch::Trial : public std::enable_shared_from_this<Trial> {
 public:
  Trial(ReachWatch& owner, std::string client, Destination to, When when)
      : owner_(owner), client_(std::move(client)), to_(std::move(to)), when_(when) {
    owner_.trials_[{client_, to_.address}] = this;
    tryIn(kTrialDelay);
  }
  ~Trial() { owner_.trials_.erase({client_, to_.address}); }
  Trial(const Trial&) = delete;
  Trial& operator=(const Trial&) = delete;

  const std::optional<protocol::BlockedEndpoint>& blocked() const { return blocked_; }

  // Its own endpoint, or another on the same host.
  void standFor(const protocol::TcpAddress& address) { covered_.insert(address); }

  void suspect(const protocol::TcpAddress& address) {
    if (!covered_.contains(address)) return;
    is_suspect_ = true;
    tryIn(kTrialDelay);
  }

  void tryNow() {
    ProbeTarget target;
    target.probe.kind = protocol::ProbeKind::kTcp;
    target.addresses = {to_.address.ip};
    target.port = to_.address.port;
    timer_.reset();
    silent_at_ = owner_.loop_.now() + target.attempt_timeout;
    attempt_ = ProbeAttempt::begin(
        owner_.loop_, target, [this](Verdict verdict, const std::string& answer) {
          onAnswer(verdict, answer.substr(0, answer.find(" from ")));  // without the address
        });
  }

 private:
  void tryIn(Millis delay) {
    if (!attempt_ && !timer_.pending()) timer_ = owner_.loop_.after(delay, [this] { tryNow(); });
  }

  void onAnswer(Verdict verdict, const std::string& answer) {
    attempt_.reset();
    const bool may_refuse = when_ == When::kOnSuspicion && !is_suspect_;
    const std::string endpoint =
        fmt::format("{} on {} at {}", to_.instance, to_.host,
                    hostPort(to_.address.ip, static_cast<uint16_t>(to_.address.port)));
    if (verdict == Verdict::kGood || (may_refuse && answer == std::strerror(ECONNREFUSED))) {
      failures_ = 0;
      has_accepted_ |= verdict == Verdict::kGood;
      if (when_ == When::kRegularly) tryIn(kTrialsApart);
      if (std::exchange(blocked_, std::nullopt))
        owner_.on_change_(client_, false, "reaches " + endpoint);
      return;
    }
    tryIn(blocked_ ? kTrialsApart : kTrialDelay);
    const bool may_be_busy = has_accepted_ && owner_.loop_.now() >= silent_at_;
    if (verdict == Verdict::kUnheard || blocked_ ||
        ++failures_ < (may_be_busy ? kSilencesToBlock : kFailuresToBlock))
      return;
    blocked_ = {to_.instance.service.str(), to_.instance.index, to_.host.str(),
                fmt::format("cannot reach {}: {}", endpoint, answer), owner_.loop_.clock().wall()};
    owner_.on_change_(client_, true, blocked_->text);
  }

  ReachWatch& owner_;
  const std::string client_;
  const Destination to_;
  const When when_;
  std::set<protocol::TcpAddress> covered_;
  bool is_suspect_ = false;  // a real connection has failed
  bool has_accepted_ = false;
  SteadyTime silent_at_{};  // when the attempt times out
  int failures_ = 0;        // in a row
  std::optional<protocol::BlockedEndpoint> blocked_;
  std::unique_ptr<ProbeAttempt> attempt_;
  Timer timer_;
};

ReachWatch::Trials ReachWatch::watch(const std::string& client,
                                     const std::vector<Destination>& destinations, When when) {
  Trials trials;
  std::map<HostName, Trial*> by_host;
  for (const Destination& one : destinations) {
    Trial*& trial = by_host[one.host];
    if (trial == nullptr) {
      const auto known = trials_.find({client, one.address});
      trials.push_back(known != trials_.end() ? known->second->shared_from_this()
                                              : std::make_shared<Trial>(*this, client, one, when));
      trial = trials.back().get();
    }
    trial->standFor(one.address);
  }
  return trials;
}

void ReachWatch::suspect(const protocol::TcpAddress& address) {
  for (const auto& [key, trial] : trials_) trial->suspect(address);
}

void ReachWatch::refresh(std::function<void()> done) {
  refreshing_.push_back(std::move(done));
  if (refreshed_.pending()) return;
  const auto finish = [this] {
    for (const auto& waiting : std::exchange(refreshing_, {})) waiting();
  };
  bool is_trying = false;
  for (const auto& [key, trial] : trials_) {
    if (!trial->blocked()) continue;
    trial->tryNow();
    is_trying = true;
  }
  if (!is_trying) return finish();
  refreshed_ = loop_.after(kRefreshTime, finish);
}

std::vector<protocol::BlockedEndpoint> ReachWatch::blocked(const std::string& client) const {
  std::vector<protocol::BlockedEndpoint> found;
  for (auto one = trials_.lower_bound({client, {}});
       one != trials_.end() && one->first.first == client; ++one)
    if (one->second->blocked() && found.size() < kMostBlockedListed)
      found.push_back(*one->second->blocked());
  return found;
}

}  // namespace cctl::shim
