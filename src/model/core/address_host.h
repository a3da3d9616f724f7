// An IP address as the host of a route. Such a route serves plain HTTP, and has no certificate.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"

namespace cctl {

// Whether the text is written like an IP address, and so cannot be a DNS name.
bool isAddressHost(std::string_view text);

// The form that a browser sends: "192.0.2.7" or "[2001:db8::7]". The brackets are optional in
// `text`.
[[nodiscard]] Result<std::string> parseAddressHost(std::string_view text);

}  // namespace cctl
