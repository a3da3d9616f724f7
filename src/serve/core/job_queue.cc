#include "serve/core/job_queue.h"

#include <algorithm>

namespace cctl::serve {

void JobQueue::post(const std::string& key, Millis delay, std::function<void()> job) {
  const SteadyTime due = std::chrono::steady_clock::now() + delay;
  const std::lock_guard lock(mutex_);
  if (stopped_) return;
  const auto [entry, is_new] = waiting_.try_emplace(key, Job{due, {}});
  entry->second.run.swap(job);  // the replaced job is destroyed without the lock
  if (!is_new && entry->second.due <= due) return;
  order_.erase({entry->second.due, key});
  entry->second.due = due;
  order_.emplace(due, key);
  wakeOne();
}

void JobQueue::wakeOne() {
  if (running_.size() == threads_.size() && threads_.size() < options_.most_threads)
    threads_.emplace_back([this] { work(); });
  else
    changed_.notify_one();
}

void JobQueue::run(const std::string& key, const std::function<void()>& job) const {
  try {
    job();
  } catch (const std::exception& error) {
    if (options_.log) options_.log("internal error in the job '" + key + "': " + error.what());
  }
}

void JobQueue::work() {
  std::unique_lock lock(mutex_);
  while (!stopped_) {
    const auto next = std::find_if(order_.begin(), order_.end(), [this](const auto& one) {
      return !running_.contains(one.second);
    });
    if (next == order_.end()) {
      changed_.wait(lock);
    } else if (const SteadyTime due = next->first; due > std::chrono::steady_clock::now()) {
      changed_.wait_until(lock, due);
    } else {
      const std::string key = next->second;
      order_.erase(next);
      std::function<void()> job = std::move(waiting_.extract(key).mapped().run);
      running_.insert(key);
      if (!order_.empty()) wakeOne();
      lock.unlock();
      if (options_.budget != nullptr) options_.budget->spend(1);
      run(key, job);
      job = nullptr;
      lock.lock();
      running_.erase(key);
    }
  }
}

void JobQueue::stop() {
  std::vector<std::thread> threads;
  std::map<std::string, Job> dropped;
  {
    const std::lock_guard lock(mutex_);
    stopped_ = true;
    threads.swap(threads_);
    dropped.swap(waiting_);
    order_.clear();
  }
  changed_.notify_all();
  for (std::thread& thread : threads) thread.join();
}

}  // namespace cctl::serve
