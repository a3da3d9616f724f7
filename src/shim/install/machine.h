// Recognizes the clone of a host's disk, which would run the original's jobs and master again.
//
// Bootstrap records the machine ID, the host keys, and the address and port at which SSH has
// arrived. A shim that starts is a clone only if the ID or the keys have changed, that address is
// gone, and an SSH server answers there. Each of these alone also happens to a host that was
// restored, moved or renumbered.
// A clone stays one until `bootstrap` confirms the machine, even if the original is switched off.
#pragma once

#include <string>

#include "base/result.h"

namespace cctl::shim {

struct SshArrival {
  std::string address{};  // may be empty
  int port = 22;
};

// Without `confirms`, it keeps the record of another machine.
[[nodiscard]] Result<void> recordMachine(const std::string& root, const SshArrival& arrival,
                                         bool confirms);

bool isNewMachine(const std::string& root);
// Whether the machine ID has changed, or the recorded address is gone.
bool mayBeCopy(const std::string& root);

// Call it before the first supervisor starts. It records a clone, and may block for a minute if the
// machine ID or the host keys have changed.
bool detectClone(const std::string& root);
bool isKnownClone(const std::string& root);
// Why the shim of a clone starts nothing, with the ways forward.
std::string whyCloneIsHeld(const std::string& root);

}  // namespace cctl::shim
