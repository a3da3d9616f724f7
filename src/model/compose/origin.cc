#include "model/compose/origin.h"

#include <algorithm>
#include <vector>

#include "base/split.h"

namespace cctl::compose {
namespace {

struct MarkedPart {
  std::string_view name;
  std::string_view text;
};

std::vector<MarkedPart> markedParts(std::string_view marked) {
  const std::vector<std::string_view> fields = splitAt(marked, std::string_view("\0", 1));
  std::vector<MarkedPart> parts;
  for (size_t i = 0; i < fields.size(); ++i)
    if (i % 3 != 1) parts.push_back({i % 3 == 2 ? fields[i - 1] : "", fields[i]});
  return parts;
}

void appendPart(const MarkedPart& part, std::string& marked) {
  if (part.name.empty() || part.text.empty())
    marked += part.text;
  else
    marked.append(1, '\0').append(part.name).append(1, '\0').append(part.text).append(1, '\0');
}

}  // namespace

std::string withOrigin(std::string_view name, std::string_view text) {
  std::string marked;
  for (const MarkedPart& part : markedParts(text))
    appendPart({part.name.empty() ? name : part.name, part.text}, marked);
  return marked;
}

std::string plainText(std::string_view marked) {
  std::string text;
  for (const MarkedPart& part : markedParts(marked)) text += part.text;
  return text;
}

Origins originsIn(std::string_view marked) {
  Origins origins;
  size_t at = 0;
  for (const auto& [name, text] : markedParts(marked)) {
    if (!name.empty()) origins[at] = {text.size(), std::string(name)};
    at += text.size();
  }
  return origins;
}

std::string markedFrom(std::string_view marked, size_t from) {
  std::string rest;
  for (const auto& [name, text] : markedParts(marked)) {
    const size_t skipped = std::min(from, text.size());
    from -= skipped;
    appendPart({name, text.substr(skipped)}, rest);
  }
  return rest;
}

}  // namespace cctl::compose
