// What the tasks of one command have just read about all services. Without it, each would read all
// of that again, and a command's cost would grow with the square of its services.
//
// This cache may be 3 s old, so it may miss a colleague's change. A task's own services are never
// read from here, and each sync empties it. Compare known_specs.h.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "model/config/dependency_graph.h"
#include "model/place/placement.h"

namespace cctl::ops {

// Thread-safe.
class RecentReads {
 public:
  template <typename Value>
  struct Entry {
    std::shared_ptr<const Value> value{};
    SteadyTime read_at{};
  };
  struct Entries {
    Entry<ServiceMap> deployed{};
    Entry<Placements> placements{};
    std::map<HostName, SteadyTime> had_all_names{};
  };

  explicit RecentReads(const Clock& clock) : clock_(clock) {}

  // Calls `read`, which returns a Result<Value>, unless the entry is fresh. `recent` may be null.
  template <typename Value, typename Read>
  static Result<std::shared_ptr<const Value>> get(RecentReads* recent,
                                                  Entry<Value> Entries::* entry, const Read& read) {
    const auto shared = [](Value value) { return std::make_shared<const Value>(std::move(value)); };
    if (recent == nullptr) return read().transform(shared);
    std::unique_lock lock(recent->mutex_);
    const std::shared_ptr<Entries> entries = recent->entries_;
    if (const Entry<Value>& known = (*entries).*entry;
        known.value && recent->isFresh(known.read_at))
      return known.value;
    lock.unlock();
    const SteadyTime begun = recent->clock_.steady();
    CCTL_TRY(std::shared_ptr<const Value> value, read().transform(shared));
    lock.lock();
    (*entries).*entry = {value, begun};
    return value;
  }

  // Whether these hosts have lately had the endpoints of all `services`. Checking that costs in
  // proportion to the services, so the interval between two checks grows with them.
  bool haveAllNames(const std::vector<HostName>& hosts, size_t services);
  void noteAllNames(const std::vector<HostName>& hosts);
  // Also discards the results of reads that are in progress.
  void forget();

 private:
  bool isFresh(SteadyTime read_at) const;

  const Clock& clock_;
  std::mutex mutex_;  // guards what follows
  std::shared_ptr<Entries> entries_ = std::make_shared<Entries>();
};

}  // namespace cctl::ops
