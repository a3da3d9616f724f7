// A service that must complete before others start becomes a hook of one of them.
#pragma once

#include "model/compose/project.h"

namespace cctl::compose {

// Removes each such service, or refuses it and those that wait for it.
void turnTasksIntoHooks(Project& project);

}  // namespace cctl::compose
