// The entries of a layer with their checksums, so that a known layer need not be read again.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "release/archive_reader.h"

namespace cctl::release {

struct LayerEntry {
  ArchiveEntry header;
  std::string sha256{};  // of a file
};
using LayerList = std::vector<LayerEntry>;  // in the archive's order

std::string encodeLayerList(const LayerList& list);
// nullopt if it is damaged, or has another format.
std::optional<LayerList> decodeLayerList(std::string_view text);

}  // namespace cctl::release
