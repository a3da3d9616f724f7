#include "cli/terminal/wrap.h"

#include <algorithm>
#include <clocale>
#include <cstdint>
#include <cwchar>

namespace cctl::cli {
namespace {

struct Prefix {
  size_t bytes = 0;
  size_t columns = 0;
};

// The longest start of the UTF-8 `text` that takes at most `most` columns of a terminal.
Prefix prefixWithin(std::string_view text, size_t most) {
  static const locale_t kUtf8 = ::newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
  const locale_t previous = ::uselocale(kUtf8);
  Prefix prefix;
  while (prefix.bytes < text.size()) {
    wchar_t character = 0;
    std::mbstate_t state{};
    const size_t rest = text.size() - prefix.bytes;
    const size_t length = std::mbrtowc(&character, &text[prefix.bytes], rest, &state);
    const bool is_valid = length > 0 && length <= rest;
    const int width = is_valid ? ::wcwidth(character) : -1;
    const size_t columns = prefix.columns + (width < 0 ? 1 : static_cast<size_t>(width));
    if (columns > most) break;
    prefix = {prefix.bytes + (is_valid ? length : 1), columns};
  }
  ::uselocale(previous);
  return prefix;
}

size_t visibleWidth(std::string_view text) {
  size_t hidden = 0;
  for (size_t at = 0; (at = text.find("\x1b[", at)) != std::string_view::npos; ++at)
    hidden += std::min(text.find('m', at), text.size() - 1) - at + 1;
  return widthOf(text) - hidden;
}

std::string wrappedLine(std::string_view line, size_t columns) {
  constexpr size_t kHangingIndent = 4;
  size_t begin = line.starts_with("\x1b[") ? line.find('m') + 1 : 0;
  const size_t indent = std::min(line.find_first_not_of(' ', begin), line.size()) - begin;
  begin += indent;
  std::string text(line.substr(0, begin));
  size_t column = indent;
  for (bool is_first = true; begin < line.size(); is_first = false) {
    const size_t word = std::min(line.find_first_not_of(' ', begin), line.size());
    const size_t end = std::min(line.find(' ', word), line.size());
    if (!is_first && column + visibleWidth(line.substr(begin, end - begin)) > columns) {
      column = indent + kHangingIndent;
      text.append("\n").append(column, ' ');
      begin = word;
    }
    text += line.substr(begin, end - begin);
    column += visibleWidth(line.substr(begin, end - begin));
    begin = end;
  }
  return text;
}

}  // namespace

size_t widthOf(std::string_view text) { return prefixWithin(text, SIZE_MAX).columns; }

std::string shortened(std::string_view text, size_t width) {
  if (widthOf(text) <= width) return std::string(text);
  return std::string(text.substr(0, prefixWithin(text, width - 1).bytes)) + "…";
}

std::vector<std::string> wrapWords(std::string_view text, size_t width) {
  std::vector<std::string> lines;
  while (!text.empty()) {
    const std::string_view word = text.substr(0, text.find(' '));
    text.remove_prefix(std::min(word.size() + 1, text.size()));
    if (word.empty()) continue;
    if (lines.empty() || widthOf(lines.back()) + 1 + widthOf(word) > width)
      lines.emplace_back(word);
    else
      lines.back().append(" ").append(word);
  }
  return lines;
}

std::string wrapped(std::string_view text, size_t columns) {
  if (columns == 0) return std::string(text);
  std::string all;
  for (size_t end = 0; (end = text.find('\n')) != std::string_view::npos;
       text.remove_prefix(end + 1))
    all += wrappedLine(text.substr(0, end), columns) + "\n";
  return all + wrappedLine(text, columns);
}

}  // namespace cctl::cli
