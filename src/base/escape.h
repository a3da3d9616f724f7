// Escapes text for XML and JSON, so that a parser reads it back unchanged.
#pragma once

#include <string>
#include <string_view>

namespace cctl {

// For the content of an element, or for an attribute in either kind of quotes. XML has no form for
// control characters other than tab and line ends, so the caller must reject those.
std::string xmlEscaped(std::string_view text);

// For the inside of a string, without the quotes. Bytes that are not UTF-8 become U+FFFD.
std::string jsonEscaped(std::string_view text, bool only_ascii = false);

}  // namespace cctl
