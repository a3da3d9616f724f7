// Decides whose data a generation uses, and whether it may run. Pure.
//
// A guest names its owner with `data_of`. A container that only mounts a path inside another
// instance's data is treated alike while that data is copied or replaced, and otherwise left alone.
#pragma once

#include <string>
#include <vector>

#include "protocol/generation_spec.h"

namespace cctl::shim {

// In rising order of strictness.
enum class DataAccess {
  kOpen,
  kPaused,    // for a moment, as for a backup: a guest counts as ready, and a job's run goes on
  kClosed,    // the data is being copied or replaced, or may belong to another host
  kReplaced,  // only for a hold: the data is closed, and other files take its place
};

struct DataUse {
  protocol::InstanceRef owner;
  bool is_guest = false;  // false: by a mount
};
std::vector<DataUse> dataUsesOf(const std::string& root, const protocol::GenerationSpec& spec);

struct OwnerState {
  bool is_here = false;      // the host has the instance
  bool in_handover = false;  // the mark outlasts a reboot, and the instance's move to another host
  bool waits = false;        // since a boot, for the confirmation that it still belongs here
  DataAccess held = DataAccess::kOpen;  // by a backup or a copy in progress
};
DataAccess accessFor(const DataUse& use, const OwnerState& owner);
// Whether a job's run goes on although the data is closed. That holds for a mount until the data is
// replaced.
bool keepsRun(const DataUse& use, const OwnerState& owner);

// Whether two generations of one instance may have processes at the same time.
bool mayRunTogether(const protocol::GenerationSpec& a, const protocol::GenerationSpec& b);

// The directory behind `volumes`, `shared` and {{data_dir}}: the instance's own, or its owner's.
std::string usedDataDir(const std::string& root, const protocol::GenerationSpec& spec);

}  // namespace cctl::shim
