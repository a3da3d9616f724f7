// The values of `boot_hook_problem` that a client tells apart. All others are only shown.
#pragma once

namespace cctl::protocol {

inline constexpr const char* kCronDoesNotRun = "cron does not run on this host";

}  // namespace cctl::protocol
