// Deterministic concurrency: coroutines on one thread, which switch only when they wait.
#pragma once

#include <ucontext.h>

#include <functional>
#include <map>
#include <memory>
#include <vector>

#include "sim/ops/world.h"

namespace cctl::opsim {

// A process. While it is frozen, none of its fibers and timers runs.
struct Party {
  bool frozen = false;
};

class Fibers {
 public:
  struct Fiber {
    const Party* party = nullptr;
    std::function<void()> work;
    ucontext_t context{};
    std::unique_ptr<char[]> stack;
    bool done = false;
    // It may hold a mutex that one of its own timers takes, so those must wait.
    bool in_registry = false;
  };

  explicit Fibers(World& world) : world_(world) {}

  void spawn(const Party* party, std::function<void()> work);
  // `call` runs outside any fiber, so it must not wait.
  void at(Millis time, const Party* party, std::function<void()> call);
  // Inside a fiber, lets the others run. Outside, it runs them.
  void waitUntil(Millis time);
  void wait(Millis duration) { waitUntil(world_.now + duration); }
  Millis nextDue() const { return due_.empty() ? Millis::max() : due_.begin()->first; }
  // Null outside a fiber.
  const std::shared_ptr<Fiber>& current() const { return current_; }
  size_t alive() const { return alive_; }

 private:
  static void enter();
  void resume(const std::shared_ptr<Fiber>& fiber);

  World& world_;
  std::multimap<Millis, std::pair<const Party*, std::function<void()>>> due_;
  std::shared_ptr<Fiber> current_;
  std::vector<std::unique_ptr<char[]>> spare_stacks_;
  ucontext_t scheduler_{};
  size_t alive_ = 0;
  bool in_call_ = false;
};

}  // namespace cctl::opsim
