// The sum of counters that come and go, such as those of network interfaces. Prometheus reads any
// fall of a counter as a restart from zero, so the sum keeps what a vanished counter contributed.
#pragma once

#include <cstdint>
#include <map>
#include <utility>

namespace cctl::shim {

template <typename Key>
class RisingSum {
 public:
  // Takes the present value of every counter, and returns the sum. A new counter counts from zero,
  // and one that has fallen counts from its new value.
  uint64_t update(std::map<Key, uint64_t> counters) {
    for (const auto& [key, value] : counters)
      if (const uint64_t before = last_[key]; value > before) sum_ += value - before;
    last_ = std::move(counters);
    return sum_;
  }

 private:
  std::map<Key, uint64_t> last_;
  uint64_t sum_ = 0;
};

}  // namespace cctl::shim
