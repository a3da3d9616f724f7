#include "serve/master/departures.h"

#include <utility>

#include "ops/state/records.h"

namespace cctl::serve {
namespace {

constexpr Millis kGatherDepartures{250};
constexpr Millis kRetryDepartures{5'000};

}  // namespace

void Departures::add(const Move& move) { enqueue(move.from, {move.id}, kGatherDepartures); }

void Departures::enqueue(const HostName& host, const std::vector<InstanceId>& ids, Millis delay) {
  {
    const std::lock_guard lock(mutex_);
    unwritten_[host].append_range(ids);
  }
  context_.slow_jobs.post("departures " + host.str(), delay, [this, host] { write(host); });
}

void Departures::write(const HostName& host) {
  std::unique_lock lock(mutex_);
  const std::vector<InstanceId> ids = std::exchange(unwritten_[host], {});
  lock.unlock();
  if (!ids.empty() && !ops::updateHostMark(context_.registers, host,
                                           [&](ops::HostMark& mark) { mark.addMoved(ids); }))
    enqueue(host, ids, kRetryDepartures);
}

}  // namespace cctl::serve
