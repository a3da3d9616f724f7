#include "cli/import/new_files.h"

#include <filesystem>
#include <set>

#include "base/file.h"
#include "model/compose/words.h"
#include "model/parse/disk_files.h"
#include "model/parse/load.h"

namespace cctl::cli {
namespace {

class FilesOverDisk final : public FileSource {
 public:
  FilesOverDisk(const std::string& dir, const NewFiles& files) {
    for (const auto& [path, content] : files) added_.put(compose::joinPath(dir, path), content);
  }

  Result<std::string> read(const std::string& path) const override {
    const Result<std::string> added = added_.read(added_.simplify(path));
    return added ? added : disk_.read(path);
  }
  Result<compose::Words> list(const std::string& dir) const override {
    std::set<std::string> names;
    for (const auto& listed : {added_.list(added_.simplify(dir)), disk_.list(dir)})
      if (listed) names.insert(listed->begin(), listed->end());
    return compose::Words(names.begin(), names.end());
  }
  compose::Words listFolders(const std::string& dir) const override {
    return disk_.listFolders(dir);
  }
  std::string simplify(const std::string& dir) const override { return disk_.simplify(dir); }

 private:
  MemoryFiles added_;
  DiskFiles disk_;
};

}  // namespace

Result<Inventory> loadClusterWith(const std::string& dir, const NewFiles& files) {
  const LoadedInventory loaded = loadInventory(FilesOverDisk(dir, files), dir);
  if (const auto& readable = loaded.ok() ? loaded.inventory : loaded.usable) return *readable;
  return fail(toError(loaded.problems));
}

Result<std::vector<std::string>> writeNewFiles(const std::string& dir, const NewFiles& files,
                                               bool dry_run) {
  for (const auto& [name, content] : files) {
    const std::filesystem::path path = std::filesystem::path(dir) / name;
    if (std::error_code error;
        std::filesystem::is_symlink(path, error) && !std::filesystem::exists(path, error))
      return fail(Code::kUsage, "nothing was written, because {} is a broken link", path.string());
  }
  if (const auto whole = loadInventoryOrError(FilesOverDisk(dir, files), dir); !whole)
    return fail(Code::kBadInput, "nothing was written, because the inventory would be invalid:\n{}",
                whole.error().message);
  std::vector<std::string> written;
  for (const auto& [name, content] : files) {
    const std::filesystem::path path = std::filesystem::path(dir) / name;
    if (const auto present = DiskFiles().read(path); present && *present == content) continue;
    written.push_back(path);
    if (dry_run) continue;
    CCTL_CHECK(makeDirs(path.parent_path()));
    // A symbolic link stays one.
    std::error_code error;
    const std::filesystem::path target = std::filesystem::canonical(path, error);
    CCTL_CHECK(
        replaceFile(error ? path : target, content, name.starts_with("secrets/") ? 0600 : 0644));
  }
  return written;
}

}  // namespace cctl::cli
