#include "ops/core/file_history.h"

#include "model/parse/disk_files.h"
#include "model/parse/flatten.h"
#include "ops/core/git.h"

namespace cctl::ops {

std::vector<std::string> committedVersionsOf(const Inventory& inventory, const std::string& name,
                                             const std::string& present,
                                             const CancelToken* cancel) {
  const auto flattened = [&](const std::string& text) {
    Node root;
    Problems problems;
    return name.starts_with("services/") && parseYaml(text, name, root, problems) ? writeYaml(root)
                                                                                  : text;
  };
  for (const std::string& directory : inventory.directories) {
    const std::string path = fmt::format("{}/{}", directory, name);
    if (DiskFiles().read(path).map(flattened) != present) continue;
    std::vector<std::string> versions = gitContentsOf(path, cancel);
    for (std::string& text : versions) text = flattened(text);
    return versions;
  }
  return {};
}

}  // namespace cctl::ops
