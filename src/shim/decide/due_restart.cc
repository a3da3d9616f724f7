#include "shim/decide/due_restart.h"

#include <algorithm>

#include "protocol/generation_spec.h"

namespace cctl::shim {
namespace {

// Instances that give up do so one by one, and the first one's restart prolongs the others' wait.
constexpr Millis kGiveUpApart{2'000};
constexpr int kGiveUpSlots = 15;

bool isNearLimit(const protocol::GenerationSpec& spec, uint64_t resident) {
  return spec.limit_memory && resident >= *spec.limit_memory / 10 * 9;
}

}  // namespace

const Endpoint* findOwnEndpoint(const protocol::GenerationSpec& spec, const std::string& host,
                                const std::vector<Endpoint>& endpoints) {
  const auto own = std::ranges::find_if(endpoints, [&](const Endpoint& one) {
    return one.instance.index == spec.index && one.host.str() == host &&
           std::map<std::string, int>(one.ports.begin(), one.ports.end()) == spec.ports;
  });
  return own == endpoints.end() ? nullptr : &*own;
}

bool DueRestart::mustRestart(const protocol::GenerationSpec& spec, const std::string& host,
                             const TurnSituation& situation) {
  return situation.is_host_short_of_memory || isNearLimit(spec, situation.resident) ||
         hasTurn(spec, host, situation, /*may_give_up=*/true);
}

bool DueRestart::hasTurn(const protocol::GenerationSpec& spec, const std::string& host,
                         const TurnSituation& situation, bool may_give_up) {
  const std::vector<Endpoint>& all = situation.endpoints;
  const Endpoint* own = findOwnEndpoint(spec, host, all);
  if (!granted_at_ && (own == nullptr || (may_give_up && all.size() < 2))) return true;
  if (!granted_at_ && own->state != EndpointState::kReady) granted_at_ = situation.now;
  // The clients of a stateful instance have nowhere else to go.
  if (granted_at_) return spec.stateful || situation.now >= *granted_at_ + kClientsLeaveWithin;

  if (!may_give_up) return false;
  if (!waits_since_) waits_since_ = situation.now;
  for (const Endpoint& peer : all)
    if (peer.state != EndpointState::kReady && withdrawn_peers_.insert(peer.instance.index).second)
      waits_since_ = situation.now;
  return situation.now >= *waits_since_ + kPatience + kGiveUpApart * (spec.index % kGiveUpSlots);
}

std::string describeTurn(const protocol::GenerationSpec& spec, protocol::RestartTurn turn) {
  return fmt::format(
      "{} {}; {}", protocol::kStoppedForMemory, humanSize(spec.restart.memory_above.value_or(0)),
      turn == protocol::RestartTurn::kGranted ? "it restarts once its clients have left"
                                              : "it waits for its turn to restart");
}

}  // namespace cctl::shim
