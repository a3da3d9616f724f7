// The links of the hosts, as `status` shows them.
#pragma once

#include <map>
#include <string>

#include "cli/terminal/terminal.h"
#include "ops/core/probe.h"

namespace cctl::cli {

// A table with one row per link and host, after an empty line. Empty if there is no link.
std::string linksText(const std::map<HostName, Result<ops::HostReport>>& reports,
                      const Painter& painter);

}  // namespace cctl::cli
