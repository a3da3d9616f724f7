// Reuses the files that a new version has in common with one in a store.
#pragma once

#include <string>
#include <vector>

#include "release/release_store.h"

namespace cctl::release {

// The version of a service that a store got last. Without a readable one, it has no files. Its
// files may be damaged or pruned at any time, so each is hashed when it is used.
class PreviousVersion {
 public:
  PreviousVersion() = default;
  PreviousVersion(const ReleaseStore& store, const ServiceName& service);

  // As readSource(), but `destination` becomes a hard link to this version's file if that is equal.
  [[nodiscard]] Result<ReadFile> linkOrCopy(const SourceFile& file, const std::string& destination,
                                            const CancelToken* cancel) const;

  bool has(const FileEntry& file) const;
  // Copies it to its path below `directory`. False unless the copy has the file's checksum.
  [[nodiscard]] bool copy(const FileEntry& file, const std::string& directory) const;

 private:
  // The regular file with the same path, mode and size; else null.
  const FileEntry* findAlike(const FileEntry& file) const;

  std::string directory_;
  std::vector<FileEntry> files_;
};

}  // namespace cctl::release
