// The part of a generation that only its shim reads: health checks, restart policy, how it is
// stopped, and its logs. It changes while the process runs.
#pragma once

#include "protocol/generation_spec.h"

namespace cctl::protocol {

// Generations of 0.6.0 to 0.11.0 have fixed numbers for some keys, and list in `unset` those that
// their manifest omits. This returns the generation with the meaning of those marks in its fields.
GenerationSpec withUnsetApplied(GenerationSpec spec);

// `to` with the shim settings of `from`.
GenerationSpec withShimSettings(GenerationSpec to, const GenerationSpec& from);
// A generation that has nothing else.
GenerationSpec shimSettingsOf(const GenerationSpec& spec);

// Whether the process of `running` lacks something that the checks of `fresh` expect of it: it
// learns the notify socket and the watchdog's period only from its environment.
bool checksNeedNewProcess(const GenerationSpec& running, const GenerationSpec& fresh);

}  // namespace cctl::protocol
