// A number in memory that the supervisor shares with the workers that it forks later.
#pragma once

#include <sys/mman.h>

#include <atomic>
#include <cstdint>
#include <memory>

namespace cctl::shim {

using SharedNumber = std::shared_ptr<std::atomic<uint64_t>>;

// It starts at 0. If memory is short, the supervisor does not see what a worker writes.
inline SharedNumber makeSharedNumber() {
  using Number = SharedNumber::element_type;
  void* const memory =
      ::mmap(nullptr, sizeof(Number), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) return std::make_shared<Number>(0);
  return {new (memory) Number(0), [](Number* number) { ::munmap(number, sizeof(Number)); }};
}

}  // namespace cctl::shim
