// Stops all generations of the host, each service before those that it depends on.
#pragma once

#include <functional>
#include <set>

#include "shim/supervise/generations.h"

namespace cctl::shim {

class OrderedStop {
 public:
  // The references must outlive it. `done` is called once, when no generation runs.
  OrderedStop(EventLoop& loop, Generations& generations, on::Stop request,
              std::function<void()> done);

 private:
  void advance();

  EventLoop& loop_;
  Generations& generations_;
  const on::Stop request_;
  const std::function<void()> done_;
  std::set<GenerationId> asked_;
  std::set<GenerationId> ended_;
  Timer order_lasts_;
  Timer advance_;
};

}  // namespace cctl::shim
