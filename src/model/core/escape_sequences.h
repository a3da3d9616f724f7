// The sequences with which programs color their output (ECMA-48).
#pragma once

#include <string>
#include <string_view>

namespace cctl {

// Removes each control sequence, such as ESC [ 31 m, also one that is cut off at the end.
std::string withoutEscapeSequences(std::string_view text);

}  // namespace cctl
