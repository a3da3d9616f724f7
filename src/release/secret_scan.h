// Finds secrets among the files that are about to become a release.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "release/source_tree.h"

namespace cctl::release {

struct SecretFile {
  std::string path;    // in the release
  std::string reason;  // completes a sentence that starts with the path
};

struct SecretScan {
  std::vector<SecretFile> named;  // have the content of a private file
  std::vector<std::string> keys;  // the paths of other files with a private key
};

// `private_files` has the inventory's key for each path. Comparing content also finds copies, as in
// an archive. Private files that this machine lacks are skipped.
[[nodiscard]] Result<SecretScan> scanForSecrets(
    const SourceTree& tree, const std::map<std::string, std::string>& private_files);

// Only `named`, for files whose checksums are known.
std::vector<SecretFile> findPrivateFiles(const std::vector<FileEntry>& files,
                                         const std::map<std::string, std::string>& private_files);

}  // namespace cctl::release
