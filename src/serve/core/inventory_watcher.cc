#include "serve/core/inventory_watcher.h"

#include <sys/stat.h>

#include <filesystem>
#include <set>

namespace cctl::serve {
namespace {

// Covers the files that were read, and those beside them that a next load may read.
std::string inventoryStamp(const Inventory& inventory) {
  std::set<std::string> paths(inventory.files.begin(), inventory.files.end());
  for (const std::string& directory : inventory.directories) {
    paths.insert(directory + "/cluster.yaml");
    for (const char* folder : {"/services", "/templates"}) {
      std::error_code error;
      for (std::filesystem::directory_iterator entry(directory + folder, error), end;
           !error && entry != end; entry.increment(error))
        paths.insert(entry->path().string());
    }
  }
  std::string stamp;
  for (const std::string& path : paths)
    if (struct stat status{}; ::stat(path.c_str(), &status) == 0)
      stamp += fmt::format("{} {} {} {}.{}\n", path, status.st_ino, status.st_size,
                           status.st_ctim.tv_sec, status.st_ctim.tv_nsec);
  return stamp;
}

}  // namespace

InventoryWatcher::InventoryWatcher(std::shared_ptr<const Inventory> inventory, Load load)
    : inventory_(std::move(inventory)),
      load_(std::move(load)),
      loaded_stamp_(inventoryStamp(*inventory_)),
      seen_stamp_(loaded_stamp_) {}

std::optional<Result<std::shared_ptr<const Inventory>>> InventoryWatcher::poll() {
  const std::string stamp = inventoryStamp(*inventory_);
  if (std::exchange(seen_stamp_, stamp) != stamp || stamp == loaded_stamp_) return std::nullopt;
  loaded_stamp_ = stamp;
  auto loaded = load_();
  if (loaded) inventory_ = *loaded;
  return loaded;
}

}  // namespace cctl::serve
