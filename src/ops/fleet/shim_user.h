// Predicts as whom a new shim will run.
#pragma once

#include "model/config/inventory.h"

namespace cctl::ops {

// Without `become`, sudo is used only if the login cannot create ROOT.
inline bool usesSudo(const Host& host, bool needs_root) {
  return host.ssh.become ? host.ssh.become == Become::kSudo : needs_root;
}

}  // namespace cctl::ops
