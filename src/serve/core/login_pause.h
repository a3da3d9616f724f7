// How long a master waits before it dials a host that has refused its last two logins.
#pragma once

#include "base/clock.h"

namespace cctl::serve {

// Since OpenSSH 9.8, each failed login adds 5 s to a penalty, and sshd blocks the client's address
// once that exceeds 15 s. A blocked master cannot tell the host from a dead one.
inline constexpr Millis kLoginPause{6'000};

}  // namespace cctl::serve
