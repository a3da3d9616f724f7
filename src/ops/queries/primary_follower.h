// Follows the primary of a replica set for a tunnel.
#pragma once

#include <thread>

#include "ops/queries/service_dialer.h"

namespace cctl::ops {

// Thread-safe.
class PrimaryFollower {
 public:
  // Both must outlive it. `index` is the present primary.
  PrimaryFollower(HostPool& hosts, ServiceDialer& dialer, int index);
  ~PrimaryFollower() { closed_.cancel(); }

  // Waits for a primary as long as a link does, and connects to it. `deposed` is set once another
  // member is the primary, or the pool is cancelled.
  [[nodiscard]] Result<ServiceDialer::Dialed> dial();

 private:
  struct Term {
    int index = 0;
    std::shared_ptr<CancelToken> ended;
  };

  [[nodiscard]] Result<Term> refresh();

  HostPool& hosts_;
  ServiceDialer& dialer_;
  CancelToken closed_;
  std::mutex mutex_;
  Term term_;
  std::jthread watcher_;
};

}  // namespace cctl::ops
