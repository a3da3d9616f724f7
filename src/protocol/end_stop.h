// Kills the processes of an instance that a stop waits for (PROTOCOL.md, "end_stop").
#pragma once

#include "protocol/declare.h"

namespace cctl::protocol {

// It needs no lock, because the command that waits has that, and it ends nothing that should run.
struct EndStopRequest {
  InstanceRef instance;
  Caller caller;
};
struct EndStopReply {
  bool was_stopping = false;
};

CCTL_DECLARE_REQUEST(EndStopRequest);
CCTL_DECLARE_REPLY(EndStopReply);

}  // namespace cctl::protocol
