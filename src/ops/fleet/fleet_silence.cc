// Gives up on hosts whose shims have stopped answering, so that no request waits for them.
#include "ops/fleet/fleet.h"
#include "protocol/watch.h"

namespace cctl::ops {

void Fleet::abandonIfSilent(const HostName& host, const Error& why) {
  constexpr Millis kAnswersAtOnce{1'000};
  std::unique_lock lock(mutex_);
  const auto slot = slots_.find(host);
  if (slot == slots_.end() || !slot->second.done || known_down_.contains(host)) return;
  ShimClient* shim = slot->second.connection->shim.get();
  lock.unlock();
  if (shim == nullptr) return;
  const auto answer =
      shim->call<protocol::Empty>(protocol::PingRequest{}, Deadline::in(kAnswersAtOnce));
  if (answer || answer.error().code != Code::kUnreachable) return;
  abandon(host, *shim, why);
}

void Fleet::abandonHung(Millis patience) {
  std::map<HostName, ShimClient*> shims;
  std::unique_lock lock(mutex_);
  for (const auto& [host, slot] : slots_)
    if (slot.done && slot.connection->shim && !known_down_.contains(host))
      shims[host] = slot.connection->shim.get();
  lock.unlock();
  for (const auto& [host, shim] : shims)
    if (const std::optional<Millis> silence = shim->findHang(patience))
      abandon(host, *shim,
              {Code::kUnreachable,
               fmt::format("{}: no answer from the shim for {}, not even to a ping", host,
                           humanDuration(*silence)),
               Cause::kShimSilent});
}

void Fleet::abandon(const HostName& host, ShimClient& shim, const Error& why) {
  {
    const std::lock_guard lock(mutex_);
    known_down_.emplace(host, why);
  }
  changed_.notify_all();
  shim.close(why.message);
}

}  // namespace cctl::ops
