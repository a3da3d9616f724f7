// The text is a checksum, and then the fields of each entry. A number ends with a space, and a
// string follows its length. JSON cannot hold names that are not UTF-8.
#include "release/image/layer_list.h"

#include <charconv>

#include "base/digest.h"

namespace cctl::release {
namespace {

std::string layerListHead(std::string_view fields) {
  return "clusterctl-layer 1 " + sha256Hex(fields) + "\n";
}

template <typename Entry, typename Visitor>
bool visitLayerEntry(Entry& entry, Visitor& visit) {
  auto& header = entry.header;
  return visit(header.kind) && visit(header.name) && visit(header.target) && visit(header.mode) &&
         visit(header.size) && visit(header.modified) && visit(header.user.number) &&
         visit(header.group.number) && visit(header.capabilities) && visit(entry.sha256);
}

struct LayerFieldWriter {
  std::string text;

  template <typename Number>
  bool operator()(Number number) {
    text += std::to_string(static_cast<int64_t>(number)) + ' ';
    return true;
  }
  bool operator()(const std::string& bytes) {
    (*this)(bytes.size());
    text += bytes;
    return true;
  }
};

struct LayerFieldReader {
  std::string_view text;

  template <typename Number>
  bool operator()(Number& number) {
    int64_t value = 0;
    const auto [end, error] = std::from_chars(text.begin(), text.end(), value);
    if (error != std::errc() || end == text.end()) return false;
    text = {end + 1, text.end()};
    number = static_cast<Number>(value);
    return true;
  }
  bool operator()(std::string& bytes) {
    size_t size = 0;
    if (!(*this)(size) || size > text.size()) return false;
    bytes = text.substr(0, size);
    text.remove_prefix(size);
    return true;
  }
};

}  // namespace

std::string encodeLayerList(const LayerList& list) {
  LayerFieldWriter writer;
  for (const LayerEntry& entry : list) visitLayerEntry(entry, writer);
  return layerListHead(writer.text) + writer.text;
}

std::optional<LayerList> decodeLayerList(std::string_view text) {
  LayerFieldReader reader{text.substr(text.find('\n') + 1)};
  if (!text.starts_with(layerListHead(reader.text))) return std::nullopt;
  LayerList list;
  while (!reader.text.empty())
    if (!visitLayerEntry(list.emplace_back(), reader)) return std::nullopt;
  return list;
}

}  // namespace cctl::release
