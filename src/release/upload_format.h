// A release on its way to a master: a header of one JSON line, and then the content of each regular
// file in the order of the header's list. It is no archive, so the header says all that is written.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "release/release_store.h"

namespace cctl::release {

constexpr uint64_t kLargestUpload = 4ULL << 30U;  // of the files together
constexpr size_t kLargestUploadHeader = 64U << 20U;

struct UploadHeader {
  ReleaseInfo release;
  std::vector<std::string> signatures{};
  bool files_follow = false;
  // Empty, or a digit for each entry of the list: '1' if the master has the file, so that its
  // content does not follow, and else '0'.
  std::string known_files{};
};

// The `known_files` that a master offers. It looks only at the release's own application, so that a
// token learns nothing about the files of another. Empty if it has none.
std::string knownFiles(const ReleaseStore& store, const ReleaseInfo& release);
// The release with only those entries that are uploaded. kBadInput if `known_files` is malformed.
[[nodiscard]] Result<ReleaseInfo> withoutKnownFiles(const ReleaseInfo& release,
                                                    std::string_view known_files);

// Returns the next bytes, and "" at the end.
using UploadBytes = std::function<Result<std::string>()>;

// kRefused beyond kLargestUpload.
[[nodiscard]] Result<uint64_t> uploadSize(const ReleaseInfo& release);
std::string encodeUploadHeader(const UploadHeader& header);  // with the line's end
// What follows the header. `release` must outlive the result.
UploadBytes uploadContent(std::string directory, const ReleaseInfo& release);

// Malformed input is kBadInput.
class UploadReader {
 public:
  explicit UploadReader(UploadBytes source) : source_(std::move(source)) {}

  // Up to the next line's end, or else the end of the input.
  [[nodiscard]] Result<std::string> readLine(size_t longest);
  [[nodiscard]] Result<UploadHeader> readHeader();
  // Reads the rest of the input into a new directory, for completeUpload().
  [[nodiscard]] Result<void> readFiles(const ReleaseInfo& release, const std::string& directory);
  [[nodiscard]] Result<bool> hasMore();

 private:
  Result<void> readFile(const FileEntry& file, const std::string& path);

  UploadBytes source_;
  std::string pending_;
};

}  // namespace cctl::release
