// Repeats the readiness check of a ready instance once, as a command does after a reload
// (PROTOCOL.md, "recheck"). A pass ends a lapse; a failure changes nothing.
#pragma once

#include <string>

#include "protocol/declare.h"

namespace cctl::protocol {

struct RecheckRequest {
  InstanceRef instance;
  int generation = 0;
};
// An instance passes unless the check has failed, so also if it has none that can be repeated.
struct RecheckReply {
  bool passes = true;
  std::string answer{};
};

CCTL_DECLARE_REQUEST(RecheckRequest);
CCTL_DECLARE_REPLY(RecheckReply);

}  // namespace cctl::protocol
