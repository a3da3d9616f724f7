// What a plain program sees of its host. docs/sandbox.md describes the levels.
#pragma once

#include <vector>

#include "model/core/container.h"

namespace cctl {

enum class Sandbox { kOff, kBasic, kStrict };

// The keys `mounts` and `setuid` of a service without an image.
struct SandboxOpenings {
  std::vector<HostMount> mounts{};
  bool setuid = false;  // set-user-ID programs take effect although the level is kStrict
  bool operator==(const SandboxOpenings&) const = default;
};

}  // namespace cctl
