// Keeps secret values out of the journal and out of replies.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace cctl::shim {

// Like hideSecrets(), for output that is reported in lines of limited length. It also hides each
// line of a multi-line secret, and the start of a secret that the end of the text cuts off.
std::string redact(std::string_view text, const std::vector<std::string>& secrets);

}  // namespace cctl::shim
