// Sums up the bytes that a push sends to several hosts, and draws them as a progress bar.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "base/clock.h"

namespace cctl::cli {

class TransferMeter {
 public:
  // `sent` of `total` bytes have gone to this host so far.
  void update(const std::string& host, uint64_t sent, uint64_t total, SteadyTime now);
  // "[=====>              ] 12.0 MiB of 48.0 MiB, 6.0 MiB/s"; empty before the first update. The
  // rate is the average since then. If one host is a tenth behind the rest, ", host3 at 12%"
  // follows.
  std::string text(SteadyTime now) const;

 private:
  struct Bytes {
    uint64_t sent = 0;
    uint64_t total = 0;
  };
  std::map<std::string, Bytes> hosts_;
  std::optional<SteadyTime> start_;
};

}  // namespace cctl::cli
