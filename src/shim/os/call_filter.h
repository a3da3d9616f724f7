// The seccomp filter of `sandbox: strict`. It denies a short list: the parts of the kernel through
// which most exploits come, and files that would give others the service's user or group. It is
// short because the kernel compiles it at each start.
#pragma once

namespace cctl::shim {

// Needs root or no_new_privs. It allocates nothing. False with errno set if the kernel refuses.
[[nodiscard]] bool installCallFilter();

}  // namespace cctl::shim
