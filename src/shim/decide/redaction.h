// Keeps secret values out of the journal and out of replies.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace cctl::shim {

// Applies an OutputMask to one text. For many texts, keep the mask instead.
std::string redact(std::string_view text, const std::vector<std::string>& secrets);

}  // namespace cctl::shim
