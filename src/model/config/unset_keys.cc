#include "model/config/unset_keys.h"

#include "base/split.h"
#include "model/config/manifest.h"

namespace cctl {

bool setsKey(const Manifest& manifest, std::string_view key) {
  const Node* node = &manifest.source;
  for (const std::string_view part : splitAt(key, "."))
    if (node != nullptr) node = node->find(part);
  return node != nullptr;
}

}  // namespace cctl
