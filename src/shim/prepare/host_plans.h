// Looks up on this host what a plan needs, and returns the plan.
#pragma once

#include "shim/launch/plan.h"

namespace cctl::shim {

struct Host;

// Plans the launch of a program that is no container. With `shared` paths, a ReleaseLinker must
// have run before with the same `files_dir`.
[[nodiscard]] Result<Launch> planOnHost(const Host& host, const protocol::GenerationSpec& spec,
                                        const Invocation& invocation);

// The spec's capabilities as a mask, in which bit N is capability N. kRefused if the shim cannot
// grant them.
[[nodiscard]] Result<uint64_t> capabilitiesOf(const protocol::GenerationSpec& spec);

}  // namespace cctl::shim
