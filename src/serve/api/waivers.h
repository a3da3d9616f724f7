// Finds the options with which a refused dry run would go ahead. It tries them in further dry runs,
// so its advice holds for every guard, and no guard has to name its options.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "serve/api/command_runner.h"

namespace cctl::serve {

// The keys of the options that some way forward needs; empty if there is none. A way that loses
// data is named only if there is no other. Options that the command's token may not use are not
// tried.
std::vector<std::string> findWaivers(const CommandCall& refused, bool is_for_host,
                                     const std::function<bool(const CommandCall&)>& goes_ahead);

}  // namespace cctl::serve
