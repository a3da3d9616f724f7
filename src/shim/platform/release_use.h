// Says whether anything on this host runs an installed release.
#pragma once

#include "shim/host.h"

namespace cctl::shim {

// True if a process or a command runs it, or if it is the current version of an instance.
bool isReleaseInUse(const Host& host, const ReleaseManifest& release);

}  // namespace cctl::shim
