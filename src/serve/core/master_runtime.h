// A master's time and concurrency. The simulator replaces both.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "ops/fleet/runtime.h"
#include "serve/core/job_queue.h"

namespace cctl::serve {

struct MasterRuntime {
  ops::Runtime* clock = &ops::systemRuntime();
  std::function<std::unique_ptr<Jobs>(JobOptions)> make_jobs = [](JobOptions options) {
    return std::make_unique<JobQueue>(std::move(options));
  };

  // The clock of all timers. It counts the time that the machine was suspended, so a lease cannot
  // survive a suspension.
  Millis now() const { return clock->sinceBoot(); }
};

}  // namespace cctl::serve
