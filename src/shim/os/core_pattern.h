// How the kernel of this host names core files. The shim never changes that (core(5)).
#pragma once

#include <string>

namespace cctl::shim {

struct CorePattern {
  std::string text;       // /proc/sys/kernel/core_pattern, without the newline
  bool uses_pid = false;  // /proc/sys/kernel/core_uses_pid: ".PID" where the pattern has no %p

  // Given to a program or a socket; see supervise/collected_cores.h.
  bool piped() const { return text.starts_with('|') || text.starts_with('@'); }
  // False when no core is kept anywhere.
  bool writes() const { return (!text.empty() || uses_pid) && text != "/dev/null"; }
  // The one directory that gets the cores of all processes; empty if there is none.
  std::string fixedDir() const;
};
CorePattern readCorePattern(const std::string& proc = "/proc");

}  // namespace cctl::shim
