// The mount namespace of an instance's process, kept for the process that replaces it. Building
// one and tearing one down would take longer than the rest of a restart.
#pragma once

#include "base/fd.h"
#include "shim/os/sandbox.h"

namespace cctl::shim {

class KeptSandbox {
 public:
  // The numbers under which a child has opened its namespace, in the shim's table of descriptors.
  struct Handles {
    int mount_namespace = -1;
    int root = -1;
    int mount_table = -1;
  };
  // In the child, after enterSandbox().
  static Handles openOwn();

  // Takes over the descriptors. It keeps nothing if one of them is missing.
  void keep(const SandboxPlan& plan, Handles handles);

  // Whether the namespace still shows what a new one for `plan` would. If not, it is released.
  [[nodiscard]] bool checkFits(const SandboxPlan& plan);

  // In the child, in place of enterSandbox().
  [[nodiscard]] bool enter() const;

 private:
  bool isInPlace(const SandboxMount& mount) const;

  SandboxPlan plan_;
  Fd namespace_;
  Fd root_;
  Fd mount_table_;
};

}  // namespace cctl::shim
