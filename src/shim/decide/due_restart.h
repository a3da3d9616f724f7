// Decides when an instance that is above `restart.memory` restarts. Pure.
//
// Replicas that leak alike reach the threshold together, so they take turns:
//
// 1. The instance reports that its restart is due, and goes on serving.
// 2. The leader withdraws one such instance at a time (ops/serving/withdrawals.h).
// 3. The instance takes that as its turn, lets its clients leave, and restarts.
//
// It does not wait if it has no peers, if no master gives turns, or if memory is about to run out.
// It gives up once no peer has taken a turn for five minutes.
#pragma once

#include <optional>
#include <set>
#include <vector>

#include "model/core/endpoint.h"
#include "protocol/instances.h"

namespace cctl::shim {

struct TurnSituation {
  // The service's endpoints as the registry has them. Empty if no master gives turns.
  std::vector<Endpoint> endpoints{};
  uint64_t resident = 0;  // bytes, of the instance
  bool is_host_short_of_memory = false;
  SteadyTime now{};
};

// Null if this generation is not published.
const Endpoint* findOwnEndpoint(const protocol::GenerationSpec& spec, const std::string& host,
                                const std::vector<Endpoint>& endpoints);

class DueRestart {
 public:
  static constexpr Millis kPatience{300'000};
  static constexpr Millis kClientsLeaveWithin{5'000};

  // Call it about twice a second, until it returns true: then the instance is to restart.
  bool mustRestart(const protocol::GenerationSpec& spec, const std::string& host,
                   const TurnSituation& situation);
  // The same without the escapes for memory. Unless `may_give_up`, it waits even without peers.
  bool hasTurn(const protocol::GenerationSpec& spec, const std::string& host,
               const TurnSituation& situation, bool may_give_up);
  protocol::RestartTurn turn() const {
    return granted_at_ ? protocol::RestartTurn::kGranted : protocol::RestartTurn::kAwaited;
  }

 private:
  // It is remembered, because a command may publish the instance again.
  std::optional<SteadyTime> granted_at_;
  std::optional<SteadyTime> waits_since_;
  std::set<int> withdrawn_peers_;  // each one prolongs the wait once
};

// For the journal and for `status`.
std::string describeTurn(const protocol::GenerationSpec& spec, protocol::RestartTurn turn);

}  // namespace cctl::shim
