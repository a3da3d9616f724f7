// The JVMs among the processes of a generation. A JVM answers SIGQUIT with the stacks of its
// threads and keeps running, whereas most other programs end.
#pragma once

#include <vector>

#include "base/fd.h"

namespace cctl::shim {

class Jvms {
 public:
  Jvms() = default;
  // The first of the processes, which is the main one, if that is a JVM. Otherwise those among the
  // others.
  static Jvms of(const std::vector<int>& processes);

  // Whether the main process only wraps them: it is a shell, or has no handler for SIGQUIT.
  bool areBehindScript() const { return behind_script_; }
  // False if all run with -Xrs, or have only just started.
  bool canPrintStacks() const { return !printers_.empty(); }
  // Sends SIGQUIT to those that handle it.
  void requestStacks() const;

 private:
  struct Process {
    int pid = 0;
    Fd handle;
  };

  // False if the process is no JVM.
  bool add(int pid);

  std::vector<Process> printers_;
  bool behind_script_ = false;
};

}  // namespace cctl::shim
