// Finds the options with which a refused dry run would go ahead. It tries them in further dry runs,
// so its advice holds for every guard, and no guard has to name its options.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "serve/api/command_runner.h"

namespace cctl::serve {

// The keys of the options that some way forward needs; empty if there is none. Of two ways, the
// one with the more harmful option is named only if the other needs a choice such as `stop`.
std::vector<std::string> findWaivers(const CommandCall& refused, bool is_for_host,
                                     const std::function<bool(const CommandCall&)>& goes_ahead);

}  // namespace cctl::serve
