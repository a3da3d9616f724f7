// Work that waits for the disk, beside the loop: in a child process, one after the other, so that
// it does not keep a crashed service waiting.
#pragma once

#include <deque>
#include <functional>

#include "shim/os/child.h"
#include "shim/os/event_loop.h"

namespace cctl::shim {

// For long work: makes this child of `shim` end with its parent and run at ordinary priority.
// Returns false if called in the shim itself, or if the shim has already ended.
bool becomeWorkerOf(int shim);

class Background {
 public:
  using Work = std::function<bool()>;           // whether it went well
  using Done = std::function<void(bool done)>;  // from the loop

  // `loop` must outlive it. What comes while `most_waiting` wait already is dropped.
  Background(EventLoop& loop, size_t most_waiting) : loop_(loop), most_waiting_(most_waiting) {}
  // Ends what is under way; what waits is dropped.
  ~Background();

  // `work` runs in a copy of this process and changes only files. At once, and here, when no
  // process can be had. Of descriptors it has 0 to 2 and `file`: another would keep what it names
  // open beyond the end of this process, a lock or a listening socket.
  void begin(Work work, Done done = {}, int file = -1);

 private:
  struct Job {
    Work work;
    Done done;
    int file = -1;
  };
  void start(Job job);
  void onEnd(bool well);

  EventLoop& loop_;
  const size_t most_waiting_;
  Job running_;
  std::deque<Job> waiting_;
  std::optional<Child> child_;
};

}  // namespace cctl::shim
