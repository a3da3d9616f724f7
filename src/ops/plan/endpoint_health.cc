#include "ops/plan/endpoint_health.h"

#include <algorithm>

#include "ops/plan/targets.h"
#include "ops/serving/status_behind.h"
#include "ops/serving/withdrawals.h"

namespace cctl::ops {
namespace {

// A shorter outage of a service's only host leaves its connections open.
constexpr Millis kSilentAfter{10'000};

const Loss* lossBehind(const Snapshot& snapshot, const Endpoint& endpoint) {
  return snapshot.lossOf({endpoint.instance, endpoint.host});
}

// Whether an instance on an unheard host may get clients again. A host that has been skipped may
// run an outdated or replaced instance, and only its shim can tell.
bool isClearedByWitness(const Snapshot& snapshot, const Endpoint& endpoint) {
  return snapshot.witnessed.ready.contains({endpoint.instance, endpoint.host}) &&
         !snapshot.hosts.contains(endpoint.host) && !endpoint.degraded &&
         !snapshot.desired.left_on.contains(endpoint.host.str());
}

Sight sightIn(const Snapshot& snapshot, const Endpoint& endpoint) {
  if (lossBehind(snapshot, endpoint) != nullptr) return Sight::kHostDown;
  if (isClearedByWitness(snapshot, endpoint)) return Sight::kReady;
  const auto host = snapshot.hosts.find(endpoint.host);
  return host == snapshot.hosts.end() ? Sight::kUnknown : sightOf(endpoint, host->second.instances);
}

// It was stopped, or replaced by a failover that has not published the replacement yet.
bool mustNotReturn(const Desired& desired, const Endpoint& endpoint) {
  const int index = endpoint.instance.index;
  return desired.left_on.contains(endpoint.host.str()) &&
         (!isPlacedOn(desired, index, endpoint.host) || isStopped(desired, index));
}

Drift switched(Endpoint endpoint, Sight because, Millis due_in = Millis(0)) {
  endpoint.state = because == Sight::kReady ? EndpointState::kReady : EndpointState::kUnhealthy;
  endpoint.silent = false;
  endpoint.degraded =
      because == Sight::kLapsed || because == Sight::kRestartDue || because == Sight::kBackupDue;
  return {.kind = Wrong::kHealth,
          .id = endpoint.instance,
          .host = endpoint.host,
          .repaired = fmt::format("{} {}", endpoint.instance, endpointStateName(endpoint.state)),
          .due_in = due_in,
          .endpoint = endpoint,
          .because = because};
}

// Links end the connections to a silent endpoint, as they do for a withdrawn one.
Drift silenced(const Endpoint& endpoint, const Loss& loss) {
  Drift one = switched(endpoint, Sight::kReady, std::max(Millis(0), kSilentAfter - loss.silence));
  one.endpoint->silent = true;
  one.repaired = fmt::format("{} silent", endpoint.instance);
  return one;
}

Millis holdOf(const std::map<Placed, Millis>& holds, const Endpoint& endpoint) {
  const auto hold = holds.find({endpoint.instance, endpoint.host});
  return hold == holds.end() ? Millis(0) : hold->second;
}

// How long a withdrawn instance that is ready must wait; nullopt: it does not return.
std::optional<Millis> returnsIn(const Snapshot& snapshot, const Endpoint& endpoint,
                                const WithdrawalVerdict* withdrawal) {
  if (mustNotReturn(snapshot.desired, endpoint)) return std::nullopt;
  const Millis after_crash = holdOf(snapshot.holds, endpoint);
  if (isClearedByWitness(snapshot, endpoint)) return after_crash;
  if (withdrawal != nullptr)
    return withdrawal->because == Sight::kReady ? std::optional(after_crash) : std::nullopt;
  const auto* status = statusBehind(endpoint, snapshot.hosts.at(endpoint.host).instances);
  if (status->isImpaired()) return std::nullopt;
  return std::max(after_crash,
                  snapshot.lapses ? holdOf(snapshot.lapses->holds, endpoint) : Millis(0));
}

void addAddresses(const Snapshot& snapshot, std::vector<Drift>& found) {
  for (const Endpoint& endpoint : readdressedEndpoints(snapshot)) {
    found.push_back({.kind = Wrong::kAddress,
                     .id = endpoint.instance,
                     .host = endpoint.host,
                     .repaired = fmt::format("{} published at its new address {}",
                                             endpoint.instance, endpoint.address),
                     .endpoint = endpoint});
  }
}

}  // namespace

std::vector<Endpoint> readdressedEndpoints(const Snapshot& snapshot) {
  std::vector<Endpoint> moved;
  for (const Endpoint& endpoint : snapshot.published) {
    const auto host = snapshot.hosts.find(endpoint.host);
    if (host == snapshot.hosts.end() || host->second.address.empty()) continue;
    const protocol::InstanceStatus* status = statusBehind(endpoint, host->second.instances);
    const bool is_bound = status != nullptr && !status->bound_address.empty();
    const std::string& address = is_bound ? status->bound_address : host->second.address;
    if (address != endpoint.address) moved.emplace_back(endpoint).address = address;
  }
  return moved;
}

Sight sightOf(const Endpoint& endpoint, const std::vector<protocol::InstanceStatus>& report) {
  Sight sight = Sight::kAbsent;
  for (const protocol::InstanceStatus& status : report) {
    if (!isGenerationOf(endpoint, status)) continue;
    // A guest returns by itself, and no command may follow that would publish it again.
    if (status.state == protocol::InstanceState::kReady || status.awaits_owner)
      return Sight::kReady;
    if (isFailing(status)) sight = Sight::kFailing;
  }
  return sight;
}

std::vector<Drift> findHealthDifferences(const Snapshot& snapshot, const std::set<int>& outdated) {
  std::vector<Drift> found;
  std::vector<const Endpoint*> silent;
  std::vector<const Endpoint*> last_resort;
  size_t serving = 0;
  const std::map<int, WithdrawalVerdict> withdrawals = decideWithdrawals(snapshot);
  for (const Endpoint& endpoint : snapshot.published) {
    const Sight sight = sightIn(snapshot, endpoint);
    const auto decided = withdrawals.find(endpoint.instance.index);
    const WithdrawalVerdict* withdrawal = decided == withdrawals.end() ? nullptr : &decided->second;
    const bool is_gone = sight == Sight::kFailing || sight == Sight::kHostDown ||
                         (sight == Sight::kAbsent && snapshot.lock != LockStatus::kLive);
    if (endpoint.state == EndpointState::kUnhealthy) {
      if (endpoint.degraded && is_gone) found.push_back(switched(endpoint, sight));
      const std::optional<Millis> wait =
          sight == Sight::kReady ? returnsIn(snapshot, endpoint, withdrawal) : std::nullopt;
      if (!wait) continue;
      if (outdated.contains(endpoint.instance.index) && *wait == Millis(0)) {
        last_resort.push_back(&endpoint);
        continue;
      }
      found.push_back(switched(endpoint, sight, *wait));
      if (*wait == Millis(0)) ++serving;
    } else if (endpoint.state != EndpointState::kReady) {
      continue;
    } else if (sight == Sight::kHostDown && !lossBehind(snapshot, endpoint)->is_certain) {
      silent.push_back(&endpoint);
    } else if (sight == Sight::kReady && holdOf(snapshot.holds, endpoint) > Millis(0)) {
      // It was restarted faster than the leader could act.
      found.push_back(switched(endpoint, Sight::kFailing));
    } else if (is_gone) {
      found.push_back(switched(endpoint, sight));
    } else if (sight == Sight::kReady && snapshot.lock != LockStatus::kLive &&
               wasPassedByRecovery(snapshot.desired, endpoint.instance.index) &&
               canSparePassed(snapshot)) {
      found.push_back(switched(endpoint, Sight::kPassed));
    } else if (withdrawal != nullptr && withdrawal->because != Sight::kReady) {
      found.push_back(switched(endpoint, withdrawal->because, withdrawal->due_in));
    } else {
      if (endpoint.silent && sight != Sight::kUnknown)
        found.push_back(switched(endpoint, Sight::kReady));
      ++serving;
    }
  }
  if (serving == 0)
    for (const Endpoint* endpoint : last_resort)
      found.push_back(switched(*endpoint, Sight::kReady));
  // Silence is no proof, so it never withdraws the last ready endpoint.
  if (serving == 0 && last_resort.empty() && !silent.empty()) {
    const Endpoint& last = *silent.back();
    silent.pop_back();
    if (!last.silent) found.push_back(silenced(last, *lossBehind(snapshot, last)));
  }
  for (const Endpoint* endpoint : silent) found.push_back(switched(*endpoint, Sight::kHostDown));
  addAddresses(snapshot, found);
  return found;
}

}  // namespace cctl::ops
