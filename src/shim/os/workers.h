// Child processes that each compute one reply, in parallel and outside the loop.
#pragma once

#include <functional>
#include <list>
#include <optional>
#include <string>

#include "base/result.h"
#include "shim/os/child.h"

namespace cctl::shim {

class Worker {
 public:
  // Returns a reply's payload, of 4 MiB at most.
  using Work = std::function<Result<std::string>()>;
  using Done = std::function<void(const Result<std::string>&)>;
  struct Options {
    int file = -1;                    // the child inherits it
    std::optional<Millis> timeout{};  // then the result is kTimeout
  };

  // Runs `work` in a child, and later calls `done` from the loop, which may destroy this object.
  // `loop` must outlive it.
  Worker(EventLoop& loop, const Work& work, const Done& done, Options options);
  Worker(const Worker&) = delete;
  Worker& operator=(const Worker&) = delete;
  // Kills the child, but does not wait for it, because it may hang on a disk.
  ~Worker() { kill(); }

 private:
  void kill();

  std::optional<Child> child_;
  Timer timer_;
};

// Workers that run to their end, or to that of the shim.
class Workers {
 public:
  static constexpr size_t kMaxWorkers = 64;

  // `loop` must outlive it.
  explicit Workers(EventLoop& loop) : loop_(loop) {}

  void begin(const Worker::Work& work, const Worker::Done& done, Worker::Options options);

 private:
  EventLoop& loop_;
  std::list<std::optional<Worker>> running_;
};

}  // namespace cctl::shim
