// Runs `hooks.pre_stop` of a ready generation (PROTOCOL.md, "pre_stop").
#pragma once

#include "protocol/declare.h"

namespace cctl::protocol {

// kFailed, with the hook's output, if it fails. Nothing runs if the generation is not ready, or has
// no such hook.
struct PreStopRequest {
  InstanceRef instance;
  int generation = 0;
  Caller caller;
};  // → Empty

CCTL_DECLARE_REQUEST(PreStopRequest);

}  // namespace cctl::protocol
