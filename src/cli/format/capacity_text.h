// The capacity of the hosts, as `top` shows it.
#pragma once

#include <map>
#include <string>

#include "cli/terminal/terminal.h"
#include "serve/core/capacity.h"

namespace cctl::cli {

// Answers whether the cluster can lose any one host. `subject` is the service or application that
// the answer is limited to, or empty.
std::string hostLossText(const std::map<HostName, LossOutcome>& critical,
                         const std::string& subject, const Painter& painter);

// One line for each zone that cannot be lost; the others share lines.
std::string zoneLossText(const std::vector<serve::ZoneRisk>& zones, const Painter& painter);

}  // namespace cctl::cli
