#include "release/secret_scan.h"

#include <algorithm>
#include <set>

#include "base/digest.h"
#include "base/file.h"
#include "model/core/private_paths.h"

namespace cctl::release {
namespace {

// A source may be a pipe, which must stay unread.
std::string contentIfRegular(const std::string& path) {
  struct stat info{};
  if (::stat(path.c_str(), &info) != 0 || !S_ISREG(info.st_mode)) return "";
  return readFile(path).value_or("");
}

std::map<std::string, std::string> reasonsByContent(
    const std::map<std::string, std::string>& private_files) {
  std::map<std::string, std::string> reasons;
  for (const auto& [path, key] : private_files) {
    std::string content = contentIfRegular(path);
    if (content.find_first_not_of(" \t\r\n") == std::string::npos) continue;
    reasons[std::move(content)] = fmt::format("has the content of `{}` ({})", key, path);
  }
  return reasons;
}

}  // namespace

std::vector<SecretFile> findPrivateFiles(const std::vector<FileEntry>& files,
                                         const std::map<std::string, std::string>& private_files) {
  std::vector<SecretFile> found;
  for (const auto& [content, reason] : reasonsByContent(private_files)) {
    const std::string sha256 = sha256Hex(content);
    for (const FileEntry& file : files)
      if (file.sha256 == sha256) found.push_back({file.path, reason});
  }
  return found;
}

Result<SecretScan> scanForSecrets(const SourceTree& tree,
                                  const std::map<std::string, std::string>& private_files) {
  const std::map<std::string, std::string> reasons = reasonsByContent(private_files);
  std::set<uint64_t> sizes;
  for (const auto& [content, reason] : reasons) sizes.insert(content.size());
  SecretScan scan;
  for (const SourceFile& file : tree.files) {
    const FileEntry& entry = file.entry;
    if (entry.isLink() || entry.size == 0) continue;
    std::string content;
    if (entry.size <= kLargestKeyFile || sizes.contains(entry.size)) {
      CCTL_TRY(content, readFile(file.source));
    }
    if (const auto known = reasons.find(content); known != reasons.end())
      scan.named.push_back({entry.path, known->second});
    else if (hasPrivateKey(content))
      scan.keys.push_back(entry.path);
  }
  return scan;
}

}  // namespace cctl::release
