// java/clusterctl/naming/Balancer.java has the same rules. Change both.
#include "clusterctl/balancer.h"

#include <unistd.h>

#include <algorithm>
#include <condition_variable>
#include <cstddef>
#include <map>
#include <mutex>
#include <random>
#include <set>
#include <string>
#include <utility>

#include "naming/end_of.h"

namespace clusterctl {
namespace {

using std::chrono::milliseconds;
using Time = std::chrono::steady_clock::time_point;

// Random draws before a choice reads the whole list. They suffice unless most endpoints are
// avoided.
constexpr int kDraws = 16;
// Each success earns an endpoint one credit, and a failure that it can pay for is forgiven.
// Otherwise, the scattered errors of a busy client would have it avoid most healthy endpoints.
constexpr int kCostOfFailure = 10;
constexpr int kMostCredit = 4 * kCostOfFailure;

// What the balancer knows about one address and its ports.
struct Peer {
  std::shared_ptr<const Endpoint> endpoint;
  std::size_t in_progress = 0;
  int credit = 0;
  milliseconds avoid_for{0};  // 0 unless it has failed
  Time avoid_until;
  bool probing = false;  // the one call after `avoid_until` is in progress
  // Rises with each failure or recovery. Attempts that began before it are old news: ten calls that
  // time out together are one failure.
  std::uint64_t epoch = 0;

  bool hasFailed() const { return avoid_for.count() > 0; }
  bool needsProbe(Time now) const { return hasFailed() && !probing && now >= avoid_until; }
};
using PeerPtr = std::shared_ptr<Peer>;

struct Attempt {
  PeerPtr peer;  // null: there was no endpoint
  std::shared_ptr<const Endpoint> endpoint;
  std::uint64_t epoch = 0;
  bool is_probe = false;
};

BalancerOptions withDefaults(BalancerOptions options) {
  constexpr milliseconds kDay = std::chrono::hours(24);
  options.avoid_first = std::clamp(options.avoid_first, milliseconds(1), kDay);
  options.avoid_most = std::clamp(options.avoid_most, options.avoid_first, kDay);
  if (!options.clock) options.clock = [] { return std::chrono::steady_clock::now(); };
  if (options.seed == 0) {
    const auto ticks = std::chrono::steady_clock::now().time_since_epoch().count();
    options.seed = static_cast<std::uint64_t>(ticks) ^ (static_cast<std::uint64_t>(getpid()) << 40);
  }
  return options;
}

const PeerPtr& lessBusy(const PeerPtr& a, const PeerPtr& b) {
  return b->in_progress < a->in_progress ? b : a;
}

}  // namespace

class Balancer::Impl {
 public:
  explicit Impl(BalancerOptions options)
      : options_(withDefaults(std::move(options))), random_(options_.seed) {}

  void update(const std::vector<Endpoint>& endpoints) {
    std::map<Key, std::shared_ptr<const Endpoint>> listed;
    for (const Endpoint& endpoint : endpoints) {
      if (!endpoint.isReady()) continue;
      listed.emplace(Key(endpoint.address, endpoint.ports), std::make_shared<Endpoint>(endpoint));
    }
    std::map<Key, PeerPtr> peers;
    std::vector<PeerPtr> ready;

    const std::lock_guard lock(mutex_);
    for (const auto& [key, endpoint] : listed) {
      const auto known = peers_.find(key);
      ready.push_back(known == peers_.end() ? std::make_shared<Peer>() : known->second);
      ready.back()->endpoint = endpoint;
      peers.emplace(key, ready.back());
    }
    // An endpoint may leave the list for a moment, as when its health check flaps.
    const Time now = options_.clock();
    for (const auto& [key, peer] : peers_) {
      const bool failed_lately = peer->hasFailed() && now < peer->avoid_until + options_.avoid_most;
      if (peer->in_progress > 0 || failed_lately) peers.emplace(key, peer);
    }
    peers_.swap(peers);
    ready_.swap(ready);
    updated_.notify_all();
  }

  bool waitForEndpoint(milliseconds timeout) {
    std::unique_lock lock(mutex_);
    return updated_.wait_until(lock, internal::endOf(timeout), [this] { return !ready_.empty(); });
  }

  Attempt begin(const std::set<PeerPtr>& tried) {
    const std::lock_guard lock(mutex_);
    const Time now = options_.clock();
    const PeerPtr peer = choose(tried, now);
    if (!peer) return {};
    const bool is_probe = peer->needsProbe(now);
    if (is_probe) peer->probing = true;
    ++peer->in_progress;
    return {peer, peer->endpoint, peer->epoch, is_probe};
  }

  void end(const Attempt& attempt, bool succeeded) {
    const std::lock_guard lock(mutex_);
    Peer& peer = *attempt.peer;
    --peer.in_progress;
    if (attempt.epoch != peer.epoch) return;
    if (succeeded) {
      if (peer.hasFailed()) avoid(peer, milliseconds(0));
      peer.credit = std::min(peer.credit + 1, kMostCredit);
    } else if (peer.credit >= kCostOfFailure) {
      peer.credit -= kCostOfFailure;
    } else if (!peer.hasFailed()) {
      avoid(peer, options_.avoid_first);
    } else if (attempt.is_probe) {
      avoid(peer, std::min(2 * peer.avoid_for, options_.avoid_most));
    }
  }

 private:
  using Key = std::pair<std::string, std::map<std::string, std::uint16_t>>;

  void avoid(Peer& peer, milliseconds time) const {
    peer.avoid_for = time;
    peer.avoid_until = options_.clock() + time;
    peer.probing = false;
    ++peer.epoch;
  }

  PeerPtr choose(const std::set<PeerPtr>& tried, Time now) {
    if (ready_.empty()) return nullptr;
    const auto is_untried = [&](const PeerPtr& peer) { return !tried.contains(peer); };
    // A retry has lost time already, so it leaves the probes to other calls.
    const auto is_preferred = [&](const PeerPtr& peer) {
      return peer->hasFailed() ? tried.empty() && peer->needsProbe(now) : is_untried(peer);
    };
    const PeerPtr* first = nullptr;
    for (int draw = 0; draw < kDraws; ++draw) {
      const PeerPtr& peer = ready_[below(ready_.size())];
      if (&peer == first || !is_preferred(peer)) continue;
      if (first != nullptr) return lessBusy(*first, peer);
      first = &peer;
    }
    const PeerPtr preferred = chooseAmong(is_preferred);
    return preferred ? preferred : chooseAmong(is_untried);
  }

  template <typename Predicate>
  PeerPtr chooseAmong(const Predicate& qualifies) {
    std::vector<const PeerPtr*> peers;
    for (const PeerPtr& peer : ready_) {
      if (qualifies(peer)) peers.push_back(&peer);
    }
    if (peers.empty()) return nullptr;
    if (peers.size() == 1) return *peers[0];
    const std::size_t first = below(peers.size());
    const std::size_t second = (first + 1 + below(peers.size() - 1)) % peers.size();
    return lessBusy(*peers[first], *peers[second]);
  }

  std::size_t below(std::size_t limit) { return random_() % limit; }

  const BalancerOptions options_;
  std::mutex mutex_;  // guards the members below, and every Peer
  std::condition_variable updated_;
  std::mt19937_64 random_;
  std::map<Key, PeerPtr> peers_;
  std::vector<PeerPtr> ready_;
};

class Balancer::Call::Impl {
 public:
  explicit Impl(std::shared_ptr<Balancer::Impl> balancer) : balancer_(std::move(balancer)) {}
  ~Impl() { report(false); }
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;

  const Endpoint* next() {
    report(false);
    if (succeeded_) return nullptr;
    if (attempt_.peer) tried_.insert(attempt_.peer);
    attempt_ = balancer_->begin(tried_);
    in_progress_ = attempt_.peer != nullptr;
    return attempt_.endpoint.get();
  }

  void report(bool succeeded) {
    if (!std::exchange(in_progress_, false)) return;
    succeeded_ = succeeded;
    balancer_->end(attempt_, succeeded);
  }

 private:
  const std::shared_ptr<Balancer::Impl> balancer_;
  std::set<PeerPtr> tried_;
  Attempt attempt_;  // the latest
  bool in_progress_ = false;
  bool succeeded_ = false;
};

Balancer::Call::Call() noexcept = default;
Balancer::Call::~Call() = default;
Balancer::Call::Call(Call&& other) noexcept = default;
Balancer::Call& Balancer::Call::operator=(Call&& other) noexcept = default;

const Endpoint* Balancer::Call::next() { return impl_ ? impl_->next() : nullptr; }

void Balancer::Call::report(bool succeeded) noexcept {
  if (impl_) impl_->report(succeeded);
}

Balancer::Balancer(BalancerOptions options) : impl_(std::make_shared<Impl>(std::move(options))) {}
Balancer::~Balancer() = default;

void Balancer::update(const std::vector<Endpoint>& endpoints) { impl_->update(endpoints); }

bool Balancer::waitForEndpoint(milliseconds timeout) const {
  return impl_->waitForEndpoint(timeout);
}

Balancer::Call Balancer::newCall() {
  Call call;
  call.impl_ = std::make_unique<Call::Impl>(impl_);
  return call;
}

}  // namespace clusterctl
