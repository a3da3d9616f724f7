#include "shim/platform/unused_trees.h"

#include <sys/stat.h>

#include <algorithm>
#include <map>
#include <tuple>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "shim/container/layout.h"
#include "shim/container/processes.h"
#include "shim/platform/release_use.h"

namespace cctl::shim {
namespace {

// How long an unused tree is kept after a deploy's hook or check, because the instances will need
// it next.
constexpr Millis kTreeAwaitsInstance{60'000};

using TreeId = std::pair<dev_t, ino_t>;

std::optional<TreeId> treeIdOf(const std::string& path) {
  struct stat info{};
  if (::stat(path.c_str(), &info) != 0) return std::nullopt;
  return TreeId(info.st_dev, info.st_ino);
}

bool needsTree(const Host& host, const ReleaseManifest& image) {
  const InstalledCopy& copy = *image.copy;
  if (copy.tree_pin.use_count() > 1) return true;
  if (copy.unstarted.contains(image.service) && copy.tree_built &&
      host.loop.now() < *copy.tree_built + kTreeAwaitsInstance)
    return true;
  return isReleaseInUse(host, image);
}

}  // namespace

void removeUnusedImageTrees(Host& host) {
  std::map<TreeId, std::vector<const ReleaseManifest*>> unmounted;
  for (const ReleaseManifest* release : host.store.releases(""))
    if (release->isImage())
      if (const auto id =
              treeIdOf(paths::join(host.store.dirOf(*release), paths::kImageAttributes)))
        unmounted[*id].push_back(release);
  const std::string containers = paths::containersDir(host.root);
  const auto names = listDir(containers);
  if (!names && names.error().code != Code::kNotFound) return;
  // Keep the image of an ended container, because its databases are still compared with it.
  for (const std::string& name : names.value_or(std::vector<std::string>()))
    if (const auto id = treeIdOf(paths::join(paths::join(containers, name), layout::kImageLink)))
      unmounted.erase(*id);
  for (const auto& [id, images] : unmounted)
    if (std::ranges::none_of(images, [&](const auto* one) { return needsTree(host, *one); }))
      std::ignore = host.store.removeStandIns(*images.front());  // the next call retries a failure
}

}  // namespace cctl::shim
