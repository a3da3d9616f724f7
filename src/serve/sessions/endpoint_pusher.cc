#include "serve/sessions/endpoint_pusher.h"

#include <algorithm>

namespace cctl::serve {
namespace {

constexpr Millis kLongestRoundPause{250};
constexpr Millis kFollowerWaits{2'000};

}  // namespace

void EndpointPusher::offer(const ServiceName& service, const ServiceEndpoints& endpoints) {
  std::unique_lock lock(mutex_);
  if (endpoints.revision <= ledger_.revisionOf(service.str())) return;
  lock.unlock();
  ops::EncodedEndpoints encoded(service, endpoints);
  lock.lock();
  ledger_.offer(std::move(encoded));
  lock.unlock();
  flush();
}

std::vector<ServiceName> EndpointPusher::noteRevisions(
    const HostName& host, const std::map<std::string, uint64_t>& revisions, bool is_complete) {
  std::unique_lock lock(mutex_);
  std::vector<ServiceName> ahead = ledger_.noteRevisions(host, revisions, is_complete);
  lock.unlock();
  if (is_complete) flush();
  return ahead;
}

Delivery EndpointPusher::deliveryTo(const HostName& host,
                                    const std::map<std::string, uint64_t>& revisions) {
  const std::lock_guard lock(mutex_);
  return ledger_.deliveryTo(host, revisions);
}

uint64_t EndpointPusher::highestOnHosts(const ServiceName& service) {
  const std::lock_guard lock(mutex_);
  return ledger_.highestOnHosts(service.str());
}

void EndpointPusher::flush() {
  std::unique_lock lock(mutex_);
  const auto wait = std::chrono::floor<Millis>(next_round_ - now());
  lock.unlock();
  rounds_->post("round", std::max(leads_() ? Millis(0) : kFollowerWaits, wait),
                [this] { runRound(); });
}

// A pause as long as the round leaves CPU time for the decisions whose results it sends.
void EndpointPusher::runRound() {
  const SteadyTime began = now();
  std::unique_lock lock(mutex_);
  if (next_round_ - began >= Millis(1)) {  // it was scheduled during the previous round
    lock.unlock();
    return flush();
  }
  const std::vector<HostName> hosts = ledger_.hostsToCheck();
  lock.unlock();
  for (const HostName& host : hosts) push(host);
  const SteadyTime ended = now();
  lock.lock();
  next_round_ = ended + std::min<SteadyTime::duration>(ended - began, kLongestRoundPause);
}

void EndpointPusher::push(const HostName& host) {
  const Result<Session> session = sessions_.find(host);
  if (!session) return;
  std::unique_lock lock(mutex_);
  const PushBatch batch = ledger_.takeBatch(host);
  lock.unlock();
  if (batch.items.empty()) return;
  ops::ShimClient& shim = *(*session)->shim;
  if (batch.is_patch)
    return shim.send<protocol::NamesPatchReply>(
        batch.patchRequest(), [this, host, batch](const Result<protocol::NamesPatchReply>& reply) {
          settle(host, batch, reply ? std::optional(reply->mismatched) : std::nullopt);
        });
  shim.send<protocol::Empty>(
      batch.wholeRequest(), [this, host, batch](const Result<protocol::Empty>& reply) {
        settle(host, batch, reply ? std::optional(std::vector<std::string>()) : std::nullopt);
      });
}

void EndpointPusher::settle(const HostName& host, const PushBatch& batch,
                            const std::optional<std::vector<std::string>>& mismatched) {
  std::unique_lock lock(mutex_);
  ledger_.noteReply(host, batch, mismatched);
  lock.unlock();
  if (mismatched) flush();  // a failed push waits for the next change or the periodic retry
}

}  // namespace cctl::serve
