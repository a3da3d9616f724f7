#include "shim/platform/memory_kills.h"

#include <utility>

#include "base/text.h"
#include "shim/decide/reports.h"

namespace cctl::shim {

uint64_t MemoryKills::count() const {
  if (!spec_.limit_memory && !spec_.container) return 0;
  return host_.cgroups.killedForMemory(GenerationId::of(spec_).name());
}

void MemoryKills::begin() {
  reported_ = count();
  if (spec_.limit_memory || spec_.container) pollSoon(reported_);
}

// A kill is reported one poll after it was seen, because the main process may be about to end of
// it.
void MemoryKills::pollSoon(uint64_t seen) {
  constexpr Millis kEvery{5'000};
  poll_ = host_.loop.after(kEvery, [this, seen] {
    report(seen);
    pollSoon(count());
  });
}

bool MemoryKills::end(bool by_sigkill) {
  poll_.reset();
  const uint64_t kills = count();
  if (!by_sigkill) report(kills);
  if (kills <= std::exchange(reported_, kills)) return false;
  last_ = host_.loop.clock().wall();
  return true;
}

void MemoryKills::report(uint64_t kills) {
  if (kills <= reported_) return;
  const uint64_t fresh = kills - std::exchange(reported_, kills);
  protocol::Event event = eventAbout(
      GenerationId::of(spec_), protocol::EventKind::kLost,
      fmt::format(
          "out of memory{}: the kernel has killed {} of its processes",
          spec_.limit_memory ? fmt::format(" (limit {})", humanSize(*spec_.limit_memory)) : "",
          fresh));
  event.version = spec_.version;
  host_.journal.append(std::move(event));
  last_ = host_.loop.clock().wall();
  if (host_.on_state_change) host_.on_state_change({spec_.service, spec_.index});
}

}  // namespace cctl::shim
