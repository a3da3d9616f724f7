#include "ops/data/storage_warnings.h"

#include <algorithm>

#include "model/config/defaults.h"
#include "model/core/lasting_paths.h"
#include "model/render/render.h"
#include "ops/advice/remedies.h"

namespace cctl::ops {
namespace {

bool inheritsSame(const Manifest& a, const Manifest& b, const char* key) {
  const Node* ours = a.source.find(key);
  const Node* theirs = b.source.find(key);
  return ours != nullptr && theirs != nullptr && ours->where() == theirs->where();
}

}  // namespace

std::vector<std::string> writtenMounts(const std::vector<HostMount>& mounts) {
  std::vector<std::string> paths;
  for (const HostMount& mount : mounts)
    if (!mount.read_only) paths.push_back(mount.host);
  return paths;
}

bool keepsFiles(const Manifest& manifest) {
  if (manifest.isGuest()) return false;
  return manifest.stateful ||
         (!lastingPaths(manifest.shared).empty() && manifest.source.find("stateful") == nullptr);
}

bool mayHideState(const Manifest& manifest) {
  return manifest.leavesStateOpen() && !manifest.isGuest() && !manifest.container &&
         !isBuiltIn(manifest.service);
}

std::string inheritedStorageWarning(const Inventory& inventory, const Manifest& manifest) {
  if (manifest.isGuest()) return {};
  for (const ServiceName& name : inventory.processesOf(inventory.applicationOf(manifest.service))) {
    const Manifest* earlier = inventory.findService(name);
    if (name == manifest.service) break;
    if (earlier == nullptr) continue;
    std::vector<const char*> keys;
    if (manifest.stateful && inheritsSame(manifest, *earlier, "stateful"))
      keys.push_back("stateful");
    if (!manifest.shared.empty() && inheritsSame(manifest, *earlier, "shared"))
      keys.push_back("shared");
    if (manifest.container && !manifest.container->volumes.empty() &&
        inheritsSame(manifest, *earlier, "volumes"))
      keys.push_back("volumes");
    if (!keys.empty())
      return fmt::format(
          "inherits `{0}`, but gets its own data directory, and does not see the files of {1}; add "
          "`data_of: {1}` beside `processes` to share them, or set that in each process if this is "
          "intended",
          fmt::join(keys, "` and `"), name);
  }
  return {};
}

std::string removedDataWarning(const Snapshot& snapshot) {
  std::set<HostName> hosts;
  for (const ObservedInstance& one : snapshot.generations())
    if (one.stateful && one.has_data) hosts.insert(one.host);
  if (hosts.empty()) return {};
  return withRemedies(
      fmt::format("its data stays on {}, and a service of another name starts without it",
                  fmt::join(hosts, ", ")),
      {commandStep("Read it", fmt::format("data export {}/0", snapshot.service))});
}

std::string layerDatabasesText(const protocol::LayerDatabases& all) {
  std::string files;
  for (const protocol::LayerDatabase& one : all) files += (files.empty() ? "" : ", ") + one.path;
  return "writes a SQLite database outside its volumes, so each restart begins without it: " +
         files;
}

std::string linesToKeep(const protocol::LayerDatabases& all, const Manifest* manifest) {
  const protocol::LayerDatabase& first = all.front();
  const std::string dir = first.path.substr(0, first.path.rfind('/'));
  if (!first.fits_volume && manifest != nullptr && manifest->container &&
      !manifest->container->volumes.empty())
    return "point the program at a volume, and import the database there "
           "(docs/containers.md#a-database-outside-the-volumes)";
  std::string name = "data";
  for (int i = 2;
       manifest != nullptr && manifest->container && manifest->container->volumes.contains(name);
       ++i)
    name = fmt::format("data{}", i);
  return fmt::format(
      "add `volumes: {{{}: {}}}` and `stateful: true` to the manifest{}", name,
      first.fits_volume ? dir : "/" + name,
      first.fits_volume
          ? ""
          : ", and move the database there (docs/containers.md#a-database-outside-the-volumes)");
}

std::vector<std::string> storagePathsNamedBy(const Inventory& inventory, const Manifest& manifest) {
  if (!manifest.container) return {};
  std::vector<std::string> tops;
  for (const auto& [name, inside] : manifest.container->volumes) tops.push_back(inside);
  for (const HostMount& mount : manifest.container->mounts) tops.push_back(mount.inside);
  std::set<std::string> named;
  for (const TemplateText& one : templateTexts(manifest, inventory.templates, DeployHooks::kSkip))
    for (const std::string& top : tops)
      for (size_t at = one.text.find(top); at != std::string::npos; at = one.text.find(top, at + 1))
        named.insert(
            one.text.substr(at, one.text.find_first_of(" \t\r\n\"';:,?)", at + top.size()) - at));
  return {named.begin(), named.end()};
}

}  // namespace cctl::ops
