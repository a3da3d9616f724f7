// Whether a service needs a shim and a master that know {{tmp_dir}}, before anything is rendered.
#pragma once

#include "model/render/render.h"

namespace cctl {

bool namesTmpDir(const Manifest& manifest, const std::map<std::string, Template>& templates);

}  // namespace cctl
