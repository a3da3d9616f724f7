// Records the instances that failover has taken from a host, for `undrain --back`.
#pragma once

#include <map>
#include <mutex>
#include <vector>

#include "model/place/placement.h"
#include "serve/master/master_context.h"

namespace cctl::serve {

// Thread-safe. No failover waits for the record, and the services of one host share a write. A
// write that fails is repeated for as long as this master runs.
class Departures {
 public:
  explicit Departures(const MasterContext& context) : context_(context) {}

  void add(const Move& move);

 private:
  void enqueue(const HostName& host, const std::vector<InstanceId>& ids, Millis delay);
  void write(const HostName& host);

  const MasterContext& context_;
  std::mutex mutex_;
  std::map<HostName, std::vector<InstanceId>> unwritten_;
};

}  // namespace cctl::serve
