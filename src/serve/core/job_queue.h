// Runs keyed jobs on a bounded number of threads, which are started on demand.
#pragma once

#include <condition_variable>
#include <functional>
#include <map>
#include <mutex>
#include <set>
#include <string>
#include <thread>
#include <vector>

#include "base/clock.h"
#include "serve/core/work_budget.h"

namespace cctl::serve {

// Thread-safe. Jobs with the same key never run at the same time.
class Jobs {
 public:
  virtual ~Jobs() = default;
  // Replaces a waiting job with the same key, and keeps the earlier of the two times.
  virtual void post(const std::string& key, Millis delay, std::function<void()> job) = 0;
  // Waits for the running jobs. Waiting and later ones are dropped.
  virtual void stop() = 0;
};

struct JobOptions {
  size_t most_threads = 1;
  WorkBudget* budget = nullptr;  // each job spends 1 of it before it starts
  // A job that throws is abandoned, and the others go on.
  std::function<void(const std::string& line)> log{};
};

class JobQueue final : public Jobs {
 public:
  explicit JobQueue(JobOptions options) : options_(std::move(options)) {}
  explicit JobQueue(size_t most_threads, WorkBudget* budget = nullptr)
      : options_{most_threads, budget} {}
  ~JobQueue() override { stop(); }
  JobQueue(const JobQueue&) = delete;
  JobQueue& operator=(const JobQueue&) = delete;

  void post(const std::string& key, Millis delay, std::function<void()> job) override;
  void stop() override;

 private:
  struct Job {
    SteadyTime due;
    std::function<void()> run;
  };
  void work();
  void run(const std::string& key, const std::function<void()>& job) const;
  void wakeOne();

  const JobOptions options_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::map<std::string, Job> waiting_;
  std::set<std::pair<SteadyTime, std::string>> order_;  // of `waiting_`
  std::set<std::string> running_;
  std::vector<std::thread> threads_;
  bool stopped_ = false;
};

}  // namespace cctl::serve
