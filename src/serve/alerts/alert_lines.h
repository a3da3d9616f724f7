// Selects the lines of output that the alert of a crash carries. Pure.
#pragma once

#include <string>
#include <vector>

#include "serve/alerts/alert.h"

namespace cctl::serve {

// The lines of a crash that some target asks for. The leader stores no others.
std::vector<std::string> linesToKeep(const Inventory& inventory, std::vector<std::string> lines);

// Leaves each alert the lines that the target of `rule` asks for. Several rules may share a target.
void limitLinesFor(const Inventory& inventory, const LeaderAlert& rule, std::vector<Alert>& alerts);

}  // namespace cctl::serve
