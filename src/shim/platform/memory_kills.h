// Notices when the kernel kills a process of a generation for want of memory. The exit of the main
// process reports its own kill. That of any other process is an event of its own, and is blamed on
// no later exit.
#pragma once

#include <optional>

#include "protocol/generation_spec.h"
#include "shim/host.h"

namespace cctl::shim {

class MemoryKills {
 public:
  // Both must outlive it.
  MemoryKills(Host& host, const protocol::GenerationSpec& spec) : host_(host), spec_(spec) {}

  // A main process starts, or is adopted.
  void begin();
  // It has ended. Returns whether it was killed for memory, which needs `by_sigkill`.
  bool end(bool by_sigkill);

  std::optional<WallTime> last() const { return last_; }

 private:
  uint64_t count() const;
  void pollSoon(uint64_t seen);
  void report(uint64_t kills);

  Host& host_;
  const protocol::GenerationSpec& spec_;
  uint64_t reported_ = 0;  // of the control group's count
  std::optional<WallTime> last_;
  Timer poll_;
};

}  // namespace cctl::shim
