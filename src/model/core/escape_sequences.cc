#include "model/core/escape_sequences.h"

#include <algorithm>

namespace cctl {
namespace {

// `rest` follows an ESC.
size_t sizeOfEscapeSequence(std::string_view rest) {
  if (rest.starts_with(']')) {  // a link or a title, up to BEL or the next sequence
    const size_t end = std::min(rest.find_first_of("\a\x1b"), rest.size());
    return end + (rest.substr(end).starts_with('\a') ? 1 : 0);
  }
  const bool has_parameters = rest.starts_with('[');
  const char first_final = has_parameters ? '@' : '0';
  size_t size = has_parameters ? 1 : 0;
  while (size < rest.size() && rest[size] >= ' ' && rest[size] < first_final) ++size;
  return size + (size < rest.size() && rest[size] >= first_final && rest[size] <= '~' ? 1 : 0);
}

}  // namespace

std::string withoutEscapeSequences(std::string_view text) {
  std::string plain;
  for (size_t at = text.find('\x1b'); at != std::string_view::npos; at = text.find('\x1b')) {
    plain += text.substr(0, at);
    text.remove_prefix(at + 1);
    text.remove_prefix(sizeOfEscapeSequence(text));
  }
  return plain.append(text);
}

}  // namespace cctl
