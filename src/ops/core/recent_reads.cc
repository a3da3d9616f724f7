#include "ops/core/recent_reads.h"

#include <algorithm>

namespace cctl::ops {

namespace {

// A colleague's change can be missed for so long, which is less than most transactions last.
constexpr Millis kFreshFor{3'000};

}  // namespace

bool RecentReads::isFresh(SteadyTime read_at) const {
  return clock_.steady() - read_at < kFreshFor;
}

bool RecentReads::haveAllNames(const std::vector<HostName>& hosts, size_t services) {
  constexpr Millis kIntervalPerService{100};
  const Millis interval = std::max(kFreshFor, kIntervalPerService * static_cast<int>(services));
  const std::lock_guard lock(mutex_);
  const std::map<HostName, SteadyTime>& seen = entries_->had_all_names;
  return std::ranges::all_of(hosts, [&](const HostName& host) {
    return seen.contains(host) && clock_.steady() - seen.at(host) < interval;
  });
}

void RecentReads::noteAllNames(const std::vector<HostName>& hosts) {
  const std::lock_guard lock(mutex_);
  for (const HostName& host : hosts) entries_->had_all_names[host] = clock_.steady();
}

void RecentReads::forget() {
  const std::lock_guard lock(mutex_);
  entries_ = std::make_shared<Entries>();
}

}  // namespace cctl::ops
