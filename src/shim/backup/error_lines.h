// Chooses the lines of a program's standard error that explain its failure, or warn. Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace cctl::shim {

// The last lines, joined with " | ". Clients of databases name the cause first, and then quote the
// whole statement, so the last lines that report an error are included wherever they are.
std::string chooseErrorLines(std::string_view errors);

// The lines that begin with "clusterctl: ", without that. They name only databases and roles.
std::vector<std::string> warningsOfLoad(std::string_view errors);

}  // namespace cctl::shim
