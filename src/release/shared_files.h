// Reuses the files that a new version has in common with one in a store.
#pragma once

#include <sys/stat.h>

#include <string>
#include <vector>

#include "release/release_store.h"

namespace cctl::release {

// Creates the directories for a series of files, most of which lie beside the previous one.
class ParentMaker {
 public:
  [[nodiscard]] Result<void> makeFor(const std::string& path);

 private:
  std::string last_;
};

// The version of a service that a store got last. Without a readable one, it has no files. Its
// files may be damaged or pruned at any time, so each is checked when it is used.
class PreviousVersion {
 public:
  PreviousVersion() = default;
  PreviousVersion(const ReleaseStore& store, const ServiceName& service);

  // As readSource(), but `destination` becomes a hard link to this version's file if that is equal.
  // It compares their bytes, and hashes them only if the stored file's times show a change.
  [[nodiscard]] Result<ReadFile> linkOrCopy(const SourceFile& file, const std::string& destination,
                                            const CancelToken* cancel) const;

  bool has(const FileEntry& file) const;
  // Makes the free path `destination` a hard link to this version's equal file, or else a copy.
  // It hashes the file only if its times show a change. False, and the path stays free, if the file
  // is missing or damaged.
  [[nodiscard]] bool reuse(const FileEntry& file, const std::string& destination) const;

 private:
  // The regular file with the same path, mode and size; else null.
  const FileEntry* findAlike(const FileEntry& file) const;
  // Whether the times of one of its files show no change since the version was added.
  bool isUntouched(const struct stat& file) const;

  std::string directory_;
  std::vector<FileEntry> files_;
  // In nanoseconds: when the version was complete, and when the store last added or removed one.
  int64_t completed_ = 0;
  int64_t last_linked_ = 0;
};

}  // namespace cctl::release
