// The results of reading and writing a register.
#pragma once

#include <cstdint>
#include <string>

#include "protocol/messages.h"

namespace cctl::protocol {

// What registry::Registers answers: made by a proposer of what acceptors say (acceptor.h).
struct RegisterValue {
  uint64_t revision = 0;  // 0: never written
  JsonText value;         // null when revision is 0 or after a delete
  Millis age{0};          // since it was last written: a quorum says at least that
  std::string doubt{};    // why it may be another one: members contradict each other
};
struct RegisterWriteReply {
  bool swapped = false;
  RegisterValue current;  // after the write, or what stood in its way
};

}  // namespace cctl::protocol
