// Compares and changes generations by the table in generation_fields.h. The planner and the shim
// both use these functions, so they agree on what a running instance can take.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "model/core/takes.h"
#include "protocol/generation_spec.h"

namespace cctl::protocol {

// Generations of 0.6.0 to 0.11.0 have fixed numbers for some keys, and list in `unset` those that
// their manifest omits. This returns the generation with the meaning of those marks in its fields.
GenerationSpec withUnsetApplied(GenerationSpec spec);

struct GenerationEdit {
  Takes takes = Takes::kNothing;
  std::vector<std::string_view> names{};  // of the edited fields that have one, each name once
  bool changes_backup = false;
};
GenerationEdit editBetween(const GenerationSpec& stored, const GenerationSpec& rendered);

// What `reconfigure` stores: `stored`, with all of `rendered` that needs no new process. It also
// takes the rendered arguments and variables, which the next start uses.
GenerationSpec reconfigured(const GenerationSpec& stored, const GenerationSpec& rendered);
// Whether a field differs that takes an update.
bool differsInUpdates(const GenerationSpec& a, const GenerationSpec& b);

// `running` with the texts of `rendered`, which is the same spec with other endpoints.
GenerationSpec withTextsOf(GenerationSpec running, const GenerationSpec& rendered);
// Pointers to each text in `spec` that may hold an endpoint, a secret or `tmp_dir`.
std::vector<std::string*> renderedTexts(GenerationSpec& spec);
// {{tmp_dir}} is a private directory of one generation, which the shim empties before each start.
bool usesTmpDir(GenerationSpec spec);

}  // namespace cctl::protocol
