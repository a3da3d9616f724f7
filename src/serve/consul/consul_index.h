// The values of X-Consul-Index.
#pragma once

#include <algorithm>
#include <chrono>
#include <map>
#include <mutex>
#include <string>

#include "base/digest.h"

namespace cctl::serve {

// A query's index is the time in microseconds at which its present answer was first seen. So it
// rises with every change and across restarts, and the master stores nothing. Thread-safe.
class ConsulIndex {
 public:
  // `compute` returns the body. It runs under the lock, so that an older body never gets a higher
  // index than a newer one.
  template <typename Compute>
  std::pair<uint64_t, std::string> answer(const std::string& query, const Compute& compute) {
    const std::lock_guard lock(mutex_);
    if (seen_.size() >= kMostQueries) seen_.clear();  // costs each client one needless wake-up
    std::string body = compute();
    Seen& seen = seen_[sha256Hex(query)];
    if (std::string digest = sha256Hex(body); digest != seen.digest) {
      const auto now =
          std::chrono::floor<std::chrono::microseconds>(std::chrono::system_clock::now());
      last_ = std::max(last_ + 1, static_cast<uint64_t>(now.time_since_epoch().count()));
      seen = {std::move(digest), last_};
    }
    return {seen.index, std::move(body)};
  }

 private:
  static constexpr size_t kMostQueries = 20'000;
  struct Seen {
    std::string digest;
    uint64_t index = 0;
  };
  std::mutex mutex_;
  std::map<std::string, Seen> seen_;
  uint64_t last_ = 0;
};

}  // namespace cctl::serve
