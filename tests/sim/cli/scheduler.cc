#include "sim/cli/scheduler.h"

namespace cctl::opsim {

size_t Scheduler::add(JobOptions options) {
  jobs_.emplace_back(world_, std::move(options));
  return jobs_.size() - 1;
}

Job* Scheduler::nextJob() {
  Job* next = nullptr;
  for (Job& one : jobs_)
    if (one.isRunnable() && (!next || one.wakesAt() < next->wakesAt())) next = &one;
  return next;
}

Millis Scheduler::nextHostEvent() const {
  WallTime due = WallTime::max();
  for (const auto& [name, host] : world_.hosts) due = std::min(due, host.nextDue());
  return std::chrono::ceil<Millis>(due - world_.epoch);
}

void Scheduler::advance(Millis limit, const std::function<bool()>& is_done) {
  const Millis end = world_.now + limit;
  while (!is_done() && world_.now < end) {
    Job* next = nextJob();
    const Millis due =
        std::min({end, nextHostEvent(), fibers_.nextDue(), next ? next->wakesAt() : end});
    world_.now = std::max(world_.now, due);
    world_.supervise();
    fibers_.waitUntil(world_.now);
    if (next && next->wakesAt() <= world_.now) next->resume();
  }
}

}  // namespace cctl::opsim
