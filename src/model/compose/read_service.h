// One service of a Compose file.
#pragma once

#include "model/compose/keys.h"

namespace cctl::compose {

// The ports are those of the last stage that has any.
Dockerfile readDockerfile(std::string_view text);

void readService(const Node& node, const Reading& reading);

}  // namespace cctl::compose
