// Chooses the endpoint for each new connection of one link. It has no clock and does no I/O.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "base/clock.h"
#include "protocol/forwarder.h"

namespace cctl::shim {

// An endpoint as one link knows it.
struct Backend {
  protocol::TcpAddress address;
  bool ready = false;
  int connections = 0;                      // including attempts
  uint64_t picked = 0;                      // the Balancer's mark at its last use
  uint64_t failed = 0;                      // the same at its last failed attempt
  std::optional<SteadyTime> avoid_until{};  // set from a silent attempt until one is answered
  bool is_host_down = false;                // although it is ready
  size_t zone = 0;                          // the position of its ZoneShare

  // It has ended a connection without an answer. That one counts as open for a while, or else a
  // broken endpoint would have the fewest connections, and attract the clients.
  void penalize(SteadyTime now);
  int countPenalties(SteadyTime now);

  std::deque<std::pair<SteadyTime, int>> penalties{};  // how many end at each time
  int penalty_count = 0;
};

// Counts as one connection of a backend for as long as it lives.
class BackendUse {
 public:
  explicit BackendUse(std::shared_ptr<Backend> backend) : backend_(std::move(backend)) {
    ++backend_->connections;
  }
  BackendUse(BackendUse&&) noexcept = default;
  BackendUse& operator=(BackendUse&&) = delete;
  ~BackendUse() {
    if (backend_) --backend_->connections;
  }
  Backend& operator*() const { return *backend_; }
  Backend* operator->() const { return backend_.get(); }

 private:
  std::shared_ptr<Backend> backend_;
};

enum class DialOutcome {
  kAccepted,
  kRefused,
  kUnreachable,  // any other error
  kSilent,       // no answer yet; the attempt continues
};

class Balancer {
 public:
  static constexpr Millis kAvoidFor{10'000};

  using OnFailure = std::function<void(const protocol::TcpAddress&)>;
  explicit Balancer(OnFailure on_failure = {}) : on_failure_(std::move(on_failure)) {}

  // Returns whether one of them was not ready before. Their order breaks ties.
  bool setReady(const std::vector<protocol::TcpAddress>& addresses,
                const std::vector<protocol::TcpAddress>& on_down_hosts = {});
  bool hasReady() const { return !ready_.empty(); }
  // Call it after setReady().
  void setZones(const std::vector<protocol::ZoneShare>& shares);
  bool hasZones() const { return !zones_.empty(); }
  bool isInOwnZone(const Backend& backend) const;

  // A point in the order of picks and failures.
  uint64_t mark() const { return mark_; }
  // The ready backend with the fewest connections; of equals, the one that was not used for the
  // longest. It skips those that have failed since `since`, and those in `dialing`. Backends that
  // were silent come last, after those on the same host as one in `dialing`. With zones, each takes
  // turns by its weight, and its backends without a penalty come first.
  std::optional<BackendUse> pick(uint64_t since, std::span<const Backend* const> dialing,
                                 SteadyTime now);
  void record(Backend& backend, DialOutcome outcome, SteadyTime now);

 private:
  struct Zone {
    int weight = 0;
    bool is_own = false;
    int credit = 0;  // the zone with the most has the next turn
  };

  size_t nextZone();

  std::vector<Zone> zones_;
  std::map<protocol::TcpAddress, std::shared_ptr<Backend>> known_;  // ready, or still connected
  std::vector<std::shared_ptr<Backend>> ready_;
  uint64_t mark_ = 0;
  OnFailure on_failure_;
};

}  // namespace cctl::shim
