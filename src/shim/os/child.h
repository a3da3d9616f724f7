// Waits for the supervisor's direct children, and reaps them.
#pragma once

#include <functional>
#include <optional>

#include "base/fd.h"
#include "protocol/instances.h"
#include "shim/os/event_loop.h"

namespace cctl::shim {

class Child {
 public:
  // Runs before the child is reaped, so its PID and its group are not reused yet. It may destroy
  // this object.
  using OnExit = std::function<void(const protocol::ExitReport&)>;

  // `loop` must outlive it. `pidfd` is invalid before Linux 5.3.
  Child(EventLoop& loop, int pid, Fd pidfd, OnExit on_exit = {});
  Child(const Child&) = delete;
  Child& operator=(const Child&) = delete;
  // Neither signals nor waits. A child that still runs is reaped together with a later one, or by
  // the anchor.
  ~Child();

  // The child's PID, or 0 once it has ended.
  int pid() const { return pid_; }
  // Kills the child, and blocks until it has ended.
  void kill();
  // Kills the group that it leads. Waits only for a moment, because it may hang in the kernel.
  void killGroup();

 private:
  void check();

  int pid_;
  Fd pidfd_;
  Watch watch_;
  OnExit on_exit_;
};

// Runs `work` in a copy of this process that has only the descriptors 0 to 2 and `file`. It exits
// with 0 if `work` returns true. Returns its PID, or -1.
int forkWorker(const std::function<bool()>& work, int file);

bool isChild(int pid);
// The status and resource usage of a child that has ended. It stays a zombie.
std::optional<protocol::ExitReport> peekExit(int pid);
// Collects a child that has ended. False if it still runs.
bool reapChild(int pid);
// `status` is that of wait(2).
void setWaitStatus(int status, protocol::ExitReport& report);

}  // namespace cctl::shim
