// Puts a new process into a mount namespace of its own, as launch/sandbox_plan.h has decided.
//
// The process still shares the shim's memory, so nothing here allocates or takes a lock. Each
// process of a service builds its own namespace from the same directories, except for a restart;
// see kept_sandbox.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace cctl::shim {

struct SandboxMount {
  enum class Kind {
    kBind,       // shows `source` of the host at the target
    kCover,      // hides the target behind an empty directory, if it exists
    kDirectory,  // only creates the target, writable for all
  };
  Kind kind = Kind::kBind;
  std::string source{};
  // The target is `base`, followed by the names of `below`. Those are created as needed. None may
  // be a symbolic link, because the service may own the directory.
  std::string base{};
  std::vector<std::string> below{};
  bool read_only = false;
  bool is_optional = false;  // a missing source or target is no error
  bool operator==(const SandboxMount&) const = default;
};

struct SandboxPlan {
  static constexpr size_t kMostMounts = 256;
  std::vector<SandboxMount> mounts{};  // in the order in which they are made
  // The host's mounts become read-only, and the filter of os/call_filter.h applies.
  bool is_strict = false;
  uint64_t host_mounts = 0;  // the revision of the host's mounts, which the namespace copies
  bool operator==(const SandboxPlan&) const = default;
};

// Makes the mounts, and leaves the filter to the caller. Returns what has failed, with errno set: a
// path of the plan, or the name of a step.
[[nodiscard]] std::optional<const char*> enterSandbox(const SandboxPlan& plan);

// Why this host cannot give a level; empty if it can. It tries once, in a child process.
struct SandboxProblems {
  std::string basic;
  std::string strict;
};
const SandboxProblems& sandboxProblems();

}  // namespace cctl::shim
