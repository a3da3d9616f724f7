// The capacity of the hosts, as `top` shows it.
#pragma once

#include <map>
#include <string>

#include "cli/terminal/terminal.h"
#include "model/place/host_losses.h"

namespace cctl::cli {

// Answers whether the cluster can lose any one host. `subject` is the service or application that
// the answer is limited to, or empty.
std::string hostLossText(const std::map<HostName, LossOutcome>& critical,
                         const std::string& subject, const Painter& painter);

}  // namespace cctl::cli
