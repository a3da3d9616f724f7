#include "cli/terminal/escape.h"

#include <fmt/format.h>

namespace cctl::cli {
namespace {

// The well-formed UTF-8 sequence at the start of `text` (RFC 3629), or else its first byte.
std::string_view firstCharacter(std::string_view text) {
  const auto lead = static_cast<unsigned char>(text[0]);
  const size_t length = lead > 0xF4    ? 1
                        : lead >= 0xF0 ? 4
                        : lead >= 0xE0 ? 3
                        : lead >= 0xC2 ? 2
                                       : 1;
  // These limits on the second byte exclude overlong forms, surrogates and values past U+10FFFF.
  int low = lead == 0xE0 ? 0xA0 : lead == 0xF0 ? 0x90 : 0x80;
  int high = lead == 0xED ? 0x9F : lead == 0xF4 ? 0x8F : 0xBF;
  for (size_t i = 1; i < length; ++i, low = 0x80, high = 0xBF) {
    const int byte = i < text.size() ? static_cast<unsigned char>(text[i]) : 0;
    if (byte < low || byte > high) return text.substr(0, 1);
  }
  return text.substr(0, length);
}

bool isC1(std::string_view character) {
  const auto last = static_cast<unsigned char>(character.back());
  return last >= 0x80 && last < 0xA0 && (character.size() == 1 || character[0] == '\xC2');
}

bool isControl(std::string_view character) {
  return static_cast<unsigned char>(character[0]) < 0x20 || character == "\x7F" || isC1(character);
}

std::string hexEscape(std::string_view character) {
  std::string text;
  for (const char byte : character) text += fmt::format("\\x{:02x}", static_cast<uint8_t>(byte));
  return text;
}

std::string jsonEscape(std::string_view character) {
  return fmt::format("\\u{:04x}", static_cast<uint8_t>(character.back()));
}

template <typename Matches>
std::string escaped(std::string_view text, Matches matches,
                    std::string (*escape)(std::string_view)) {
  std::string safe;
  safe.reserve(text.size());
  while (!text.empty()) {
    // Logs are large, and nearly all of their bytes are printable ASCII.
    size_t plain = 0;
    while (plain < text.size() && text[plain] >= ' ' && text[plain] <= '~') ++plain;
    safe += text.substr(0, plain);
    text.remove_prefix(plain);
    if (text.empty()) break;
    const std::string_view character = firstCharacter(text);
    if (matches(character))
      safe += escape(character);
    else
      safe += character;
    text.remove_prefix(character.size());
  }
  return safe;
}

}  // namespace

std::string printable(std::string_view text) {
  return escaped(
      text, [](std::string_view c) { return isControl(c) && c != "\n" && c != "\t"; }, hexEscape);
}

std::string printableLine(std::string_view text) { return escaped(text, isControl, hexEscape); }

std::string withoutC1(std::string_view text) { return escaped(text, isC1, hexEscape); }

std::string jsonWithoutC1(std::string_view json) {
  return escaped(json, [](std::string_view c) { return isC1(c) || c == "\x7F"; }, jsonEscape);
}

}  // namespace cctl::cli
