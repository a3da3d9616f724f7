#include "shim/records/records.h"

#include "model/core/host_paths.h"

namespace cctl::shim {
namespace {

constexpr Millis kRecordsTick = std::chrono::minutes(1);
// An orderly restart leaves no gap in the record: the forwarder keeps its counts meanwhile.
constexpr Millis kRestartGrace{5'000};
constexpr uint64_t kTicksPerWrite = 5;

}  // namespace

Records::Records(const std::string& root, EventLoop& loop)
    : loop_(loop),
      series_(paths::seriesDir(root)),
      uses_(paths::usesDir(root)),
      timer_(loop.after(kRecordsTick, [this] { tick(); })) {
  uses_.cover(loop.clock().wall());
}

void Records::addUse(const std::string& service, const char* kind, std::string client,
                     uint64_t count) {
  uses_.add({service, kind, std::move(client), count, loop_.clock().wall()});
}

void Records::sample() {
  for (const auto& sampler : samplers_) sampler();
  uses_.cover(loop_.clock().wall());
}

void Records::tick() {
  timer_ = loop_.after(kRecordsTick, [this] { tick(); });
  const WallTime now = loop_.clock().wall();
  sample();
  series_.write(now);
  if (++ticks_ % kTicksPerWrite != 0) return;
  uses_.write();
  series_.prune(now);
}

void Records::finish() {
  uses_.cover(loop_.clock().wall() + kRestartGrace);
  uses_.write();
  series_.write(WallTime::max());
}

}  // namespace cctl::shim
