// {{tmp_dir}}: a private directory of one generation, which the shim empties before each start. A
// generation uses it if one of its rendered texts has the path, so no field needs to say so.
#pragma once

#include "protocol/generation_spec.h"

namespace cctl::protocol {

constexpr char kTmpDirFeature[] = "tmp_dir";

bool usesTmpDir(const GenerationSpec& spec);
bool usesTmpDir(const ReconfigureRequest& request);

}  // namespace cctl::protocol
