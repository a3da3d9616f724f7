// Starts the process that a plan describes. It is the only caller of spawn().
#pragma once

#include "shim/launch/plan.h"

namespace cctl::shim {

class InodeCache;

// The caller keeps the descriptors. A stream that is -1 is /dev/null.
struct Streams {
  int in = -1;
  int out = -1;
  int err = -1;
  std::vector<int> passed{};  // become 3, 4, …
};

struct Launched {
  Spawned process;
  std::vector<std::string> not_limited;  // the limits that this host cannot apply, and why
};

class Launcher {
 public:
  // Both must outlive it. The shim's own programs need neither.
  explicit Launcher(InodeCache* cache = nullptr, Cgroups* cgroups = nullptr)
      : cache_(cache), cgroups_(cgroups) {}

  // Returns once the program is executed; see spawn() for the errors and for `pid_slot`. For
  // Place::kInstance, call endHurry() soon. `kept` is for a process that may be restarted.
  [[nodiscard]] Result<Launched> start(const Launch& launch, const Streams& streams,
                                       int32_t* pid_slot = nullptr,
                                       KeptSandbox* kept = nullptr) const;
  // Verifies the program. The descriptor is invalid if the program must be executed by its path.
  [[nodiscard]] Result<Fd> openProgram(const Launch& launch) const;

 private:
  InodeCache* cache_;
  Cgroups* cgroups_;
};

// Invalid unless the plan is that of a container's holder.
[[nodiscard]] Result<Fd> makeOrderFile(const Launch& launch);

struct PipeEnds {
  Fd read;  // non-blocking
  Fd write;
};
[[nodiscard]] Result<PipeEnds> makePipe();

}  // namespace cctl::shim
