// The least that a running instance needs in order to take an edit. Each level includes the earlier
// ones. protocol/generation_fields.h has the level of each field.
#pragma once

namespace cctl {

enum class Takes {
  kNothing,     // no instance is touched
  kUpdate,      // the shim stores the value, and the process does not notice
  kReload,      // the shim rewrites the files, and the process reloads them
  kNewProcess,  // a rollout replaces the process
};

}  // namespace cctl
