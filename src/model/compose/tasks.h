// Services that run to completion.
#pragma once

#include "model/compose/project.h"

namespace cctl::compose {

// Each becomes the hook of a service that waits for it and is like it, so that the two keep one
// version. Any other is marked as a task.
void convertTasks(Project& project);

}  // namespace cctl::compose
