// Chooses the lines of a program's standard error that explain its failure. Pure.
#pragma once

#include <string>
#include <string_view>

namespace cctl::shim {

// The last lines, joined with " | ". Clients of databases name the cause first, and then quote the
// whole statement, so the last lines that report an error are included wherever they are.
std::string chooseErrorLines(std::string_view errors);

}  // namespace cctl::shim
