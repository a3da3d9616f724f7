#include "shim/decide/layer_bounds.h"

#include <algorithm>
#include <set>

namespace cctl::shim {

std::vector<std::string> layerCopiesToEvict(std::vector<LayerCopy> copies) {
  std::vector<std::string> evicted;
  if (copies.empty()) return evicted;
  const auto size = [](const LayerCopy& one) { return std::pair(one.bytes, one.written_for); };
  const std::set<std::string> kept{copies.front().name, copies.back().name,
                                   std::ranges::max_element(copies, {}, size)->name};
  uint64_t bytes = 0;
  for (const LayerCopy& one : copies) bytes += one.bytes;
  std::ranges::sort(copies, {}, &LayerCopy::written_for);
  for (const LayerCopy& one : copies) {
    if (copies.size() - evicted.size() <= kMostLayerCopies && bytes <= kMostLayerCopyBytes) break;
    if (kept.contains(one.name)) continue;
    evicted.push_back(one.name);
    bytes -= one.bytes;
  }
  return evicted;
}

}  // namespace cctl::shim
