#include "sim/cluster/fibers.h"

#include <stdexcept>

namespace cctl::opsim {
namespace {

constexpr size_t kStackSize = 512U << 10U;
constexpr Millis kThawCheck{100};

// makecontext(3) cannot pass a pointer.
Fibers::Fiber*& starting() {
  static Fibers::Fiber* fiber = nullptr;
  return fiber;
}

}  // namespace

void Fibers::enter() {
  Fiber* fiber = starting();
  fiber->work();
  fiber->work = nullptr;
  fiber->done = true;
}

void Fibers::spawn(const Party* party, std::function<void()> work) {
  const auto fiber = std::make_shared<Fiber>();
  fiber->party = party;
  fiber->work = std::move(work);
  if (spare_stacks_.empty()) spare_stacks_.emplace_back(new char[kStackSize]);
  fiber->stack = std::move(spare_stacks_.back());
  spare_stacks_.pop_back();
  ::getcontext(&fiber->context);
  fiber->context.uc_stack = {fiber->stack.get(), 0, kStackSize};
  fiber->context.uc_link = &scheduler_;
  ::makecontext(&fiber->context, enter, 0);
  ++alive_;
  at(world_.now, party, [this, fiber] { resume(fiber); });
}

void Fibers::at(Millis time, const Party* party, std::function<void()> call) {
  due_.emplace(std::max(time, world_.now), std::pair(party, std::move(call)));
}

void Fibers::resume(const std::shared_ptr<Fiber>& fiber) {
  current_ = fiber;
  starting() = fiber.get();
  ::swapcontext(&scheduler_, &fiber->context);
  current_ = nullptr;
  if (!fiber->done) return;
  --alive_;
  spare_stacks_.push_back(std::move(fiber->stack));
}

void Fibers::waitUntil(Millis time) {
  if (Fiber* fiber = current_.get()) {
    at(time, fiber->party, [this, waiting = current_] { resume(waiting); });
    ::swapcontext(&fiber->context, &scheduler_);
    return;
  }
  if (in_call_) throw std::logic_error("a timer waits");
  while (!due_.empty() && due_.begin()->first <= time) {
    auto next = due_.extract(due_.begin());
    world_.now = next.key();
    auto& [party, call] = next.mapped();
    if (party != nullptr && party->frozen) {
      at(world_.now + kThawCheck, party, std::move(call));
      continue;
    }
    in_call_ = true;
    call();
    in_call_ = false;
  }
  world_.now = time;
}

}  // namespace cctl::opsim
