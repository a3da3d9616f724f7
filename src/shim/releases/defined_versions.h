// Reads the symbol versions that one of the host's libraries defines (elf(5), SHT_GNU_verdef).
#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>

namespace cctl::shim {

// Such as "GLIBC_2.35", from the content of a library in this machine's byte order. nullopt if the
// content is damaged, or has no table of versions.
std::optional<std::set<std::string>> versionsDefinedBy(std::string_view library);

}  // namespace cctl::shim
