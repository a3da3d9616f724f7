// Runs jobs, a master's fibers and the hosts' processes in the order of simulated time.
#pragma once

#include <deque>

#include "sim/cli/job.h"
#include "sim/cluster/fibers.h"

namespace cctl::opsim {

class Scheduler {
 public:
  Scheduler(World& world, Fibers& fibers) : world_(world), fibers_(fibers) {}

  // Returns the number of the job. It runs only during advance().
  size_t add(JobOptions options);
  Job& job(size_t number) { return jobs_.at(number); }
  // Lets at most `limit` pass. Returns earlier if `is_done` holds.
  void advance(Millis limit, const std::function<bool()>& is_done);

 private:
  Job* nextJob();
  Millis nextHostEvent() const;

  World& world_;
  Fibers& fibers_;
  std::deque<Job> jobs_;
};

}  // namespace cctl::opsim
