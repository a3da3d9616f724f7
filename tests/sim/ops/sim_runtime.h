// Simulated time and concurrency for one process: work runs inline, in an order that a seed picks.
#pragma once

#include <algorithm>
#include <list>
#include <numeric>
#include <random>

#include "ops/fleet/runtime.h"
#include "sim/ops/process.h"
#include "sim/ops/world.h"

namespace cctl::opsim {

class SimRuntime final : public ops::Runtime {
 public:
  SimRuntime(World& world, uint64_t seed) : world_(world), shuffles_(seed != 0), random_(seed) {}

  SteadyTime steady() const override { return SteadyTime(world_.now); }
  WallTime wall() const override { return world_.wall(); }
  Millis sinceBoot() const override { return world_.now; }

  Result<void> sleep(Millis duration, const CancelToken* cancel) override {
    if (dead || (cancel && cancel->cancelled())) return fail(Code::kCancelled, "interrupted");
    // Only another process can interrupt a sleep.
    const Millis slice = wait_until && cancel ? Millis(100) : duration;
    for (const Millis end = world_.now + duration;;) {
      advance(std::min(slice, end - world_.now));
      if (world_.now >= end) return {};
      if (cancel && cancel->cancelled()) return fail(Code::kCancelled, "interrupted");
    }
  }

  void forEach(size_t count, size_t at_once, const std::function<void(size_t)>& work) override {
    if (interleave && interleave(count, at_once, work)) return;
    std::vector<size_t> order(count);
    std::iota(order.begin(), order.end(), 0);
    if (shuffles_ && at_once > 1) std::shuffle(order.begin(), order.end(), random_);
    // Each item would go to the worker that is free first.
    std::vector<size_t> workers(std::clamp<size_t>(count, 1, std::max<size_t>(at_once, 1)),
                                round_trips);
    for (const size_t i : order) {
      size_t& worker = *std::ranges::min_element(workers);
      round_trips = worker;
      work(i);
      worker = round_trips;
    }
    round_trips = std::ranges::max(workers);
  }

  std::unique_ptr<ops::Ticker> every(Millis interval, std::function<bool()> task) override {
    tasks_.push_front({interval, world_.now + interval, std::move(task)});
    return std::make_unique<Handle>(tasks_, tasks_.begin());
  }

  ops::SafetyRules rules() const override { return safety_rules; }

  // Lets time pass without running the repeating tasks.
  void pass(Millis duration) {
    if (wait_until)
      wait_until(world_.now + duration);
    else
      world_.now += duration;
  }

  // Lets time pass and runs the repeating tasks that fall due.
  void advance(Millis duration) {
    constexpr Millis kStep{1'000};
    const Millis end = world_.now + duration;
    do {
      pass(std::min(end - world_.now, kStep));
      for (Task& task : tasks_) {
        if (task.due > world_.now) continue;
        in_background = true;
        task.due = task.run() ? world_.now + task.interval : Millis::max();
        in_background = false;
      }
    } while (world_.now < end);
  }

  // Set if other processes run meanwhile. Returns when the world's time has reached the argument.
  std::function<void(Millis)> wait_until;
  Interleave interleave;
  ops::SafetyRules safety_rules;
  size_t round_trips = 0;      // on the longest chain of requests so far
  bool dead = false;           // the process was killed, so its waits end at once
  bool in_background = false;  // a repeating task is running

 private:
  struct Task {
    Millis interval;
    Millis due;
    std::function<bool()> run;
  };

  class Handle final : public ops::Ticker {
   public:
    Handle(std::list<Task>& tasks, std::list<Task>::iterator task) : tasks_(tasks), task_(task) {}
    ~Handle() override { tasks_.erase(task_); }

   private:
    std::list<Task>& tasks_;
    std::list<Task>::iterator task_;
  };

  World& world_;
  bool shuffles_;
  std::mt19937_64 random_;
  std::list<Task> tasks_;
};

}  // namespace cctl::opsim
