#include "shim/platform/unused_trees.h"

#include <sys/stat.h>

#include <algorithm>
#include <map>
#include <tuple>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "shim/container/layout.h"
#include "shim/container/processes.h"
#include "shim/data/entries.h"
#include "shim/releases/generation_files.h"
#include "shim/runs/in_progress.h"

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

// Whether a backup is being verified for the instance. That container has its own sandbox, and may
// outlast a deploy.
bool hasScratchInstance(const Host& host, const protocol::InstanceRef& ref) {
  return std::ranges::any_of(
      entriesAt(paths::instanceDir(host.root, ref.service, ref.index)),
      [](const std::string& name) { return name.starts_with(paths::kScratchPrefix); });
}

bool mayStartVersion(const Host& host, const InstanceRecord& instance, const std::string& version) {
  return std::ranges::any_of(instance.generations, [&](const GenerationRecord& one) {
    if (!one.up && !one.process && one.generation != instance.current &&
        !hasScratchInstance(host, instance.ref))
      return false;
    const auto spec = readGeneration(host.root, instance.ref, one.generation);
    return !spec || spec->version == version;
  });
}

bool needsTree(const Host& host, const ReleaseManifest& image) {
  const InstalledCopy& copy = *image.copy;
  if (copy.tree_pin.use_count() > 1) return true;
  if (copy.unstarted.contains(image.service) && copy.tree_built &&
      host.loop.now() < *copy.tree_built + kTreeAwaitsInstance)
    return true;
  for (const InstanceRecord& instance : host.state.data().instances)
    if (instance.ref.service == image.service && mayStartVersion(host, instance, image.version))
      return true;
  return std::ranges::count(runsInProgress(host.root, image.service), image.version,
                            &RunInProgress::version) > 0;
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
