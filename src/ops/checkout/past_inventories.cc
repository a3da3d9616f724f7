#include "ops/checkout/past_inventories.h"

#include "model/parse/disk_files.h"
#include "model/parse/load.h"
#include "ops/checkout/git.h"

namespace cctl::ops {
namespace {

class PastFiles final : public FileSource {
 public:
  explicit PastFiles(PastContents differing) : differing_(std::move(differing)) {}

  Result<std::string> read(const std::string& path) const override {
    return differing_.contains(path) ? differing_.at(path) : disk_.read(path);
  }
  Result<std::vector<std::string>> list(const std::string& dir) const override {
    CCTL_TRY(std::vector<std::string> names, disk_.list(dir));
    std::erase_if(names,
                  [&](const std::string& name) { return !read(fmt::format("{}/{}", dir, name)); });
    return names;
  }
  std::vector<std::string> listFolders(const std::string& dir) const override {
    return disk_.listFolders(dir);
  }
  std::string simplify(const std::string& dir) const override { return disk_.simplify(dir); }

 private:
  PastContents differing_;
  DiskFiles disk_;
};

}  // namespace

Result<Inventory> loadPastInventory(const Inventory& present, const std::string& commit,
                                    const CancelToken* cancel) {
  return loadInventoryOrError(PastFiles(gitContentsAt(present, commit, cancel)), present.directory);
}

}  // namespace cctl::ops
