// {{tmp_dir}}: a private directory of one generation, which the shim empties before each start. A
// generation uses it if one of its rendered texts has the path, so no field needs to say so.
#pragma once

#include "protocol/generation_spec.h"

namespace cctl::protocol {

bool usesTmpDir(const GenerationSpec& spec);

}  // namespace cctl::protocol
