#include "cli/environments.h"

#include <sys/stat.h>

#include <algorithm>

#include "base/file.h"
#include "model/parse/disk_files.h"
#include "model/parse/load.h"
#include "transport/ssh_config.h"

namespace cctl::cli {
namespace {

bool isSameDirectory(const std::string& one, const std::string& other) {
  struct stat a{};
  struct stat b{};
  return ::stat(one.c_str(), &a) == 0 && ::stat(other.c_str(), &b) == 0 && a.st_dev == b.st_dev &&
         a.st_ino == b.st_ino;
}

}  // namespace

std::map<ServiceName, std::set<std::string>> clustersSharingStore(const Inventory& inventory) {
  std::map<ServiceName, std::set<std::string>> clusters;
  const std::string parent = inventory.directory + "/..";
  for (const std::string& name : listDir(parent).value_or(std::vector<std::string>())) {
    const std::string directory = fmt::format("{}/{}", parent, name);
    const auto is_this = [&](const std::string& own) { return isSameDirectory(own, directory); };
    if (!isDirectory(directory) || std::ranges::any_of(inventory.directories, is_this)) continue;
    const LoadedInventory loaded = loadInventory(DiskFiles(), directory);
    const std::optional<Inventory>& other = loaded.ok() ? loaded.inventory : loaded.usable;
    if (!other || other->cluster == inventory.cluster ||
        !isSameDirectory(ssh::expandTilde(other->releases, ssh::homeDirectory()),
                         inventory.releases))
      continue;
    for (const auto& [service, manifest] : other->services)
      clusters[other->applicationOf(service)].insert(other->cluster);
  }
  return clusters;
}

}  // namespace cctl::cli
