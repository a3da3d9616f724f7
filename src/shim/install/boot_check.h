// Whether the shim will start after a reboot. Cheap enough for every `hello`.
#pragma once

#include <string>

#include "shim/host.h"

namespace cctl::shim {

// Returns why services would stay down after a reboot, or an empty string. Runs no program and
// does not scan /proc, so only `doctor` finds an edited crontab or a stopped cron daemon.
std::string bootHookProblem(const std::string& root, const Identity& identity);

}  // namespace cctl::shim
