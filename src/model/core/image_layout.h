// An image as a release (PROTOCOL.md, "Images").
//
// The release has only plain files: the image's config, a table of its tree, and the content of its
// files. So digests, signatures, uploads and patches treat it like any other, and no link, owner or
// set-ID bit of the image exists before a host builds the tree.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace cctl {

struct ImageArchitecture {
  std::string_view name;     // as images have it
  std::string_view machine;  // as `uname -m` has it
  std::string_view config;   // the config's path, so a list of files shows the architecture
};
inline constexpr std::array<ImageArchitecture, 2> kImageArchitectures{
    {{"amd64", "x86_64", ".clusterctl-image/amd64.json"},
     {"arm64", "aarch64", ".clusterctl-image/arm64.json"}}};
#ifdef __aarch64__
inline constexpr ImageArchitecture kOwnArchitecture = kImageArchitectures[1];
#else
inline constexpr ImageArchitecture kOwnArchitecture = kImageArchitectures[0];
#endif

inline constexpr char kImageTable[] = ".clusterctl-image/tree";
inline constexpr std::string_view kImageContent = "content/";
inline constexpr size_t kMaxImageTable = 128U << 20;
inline constexpr size_t kMaxImageEntries = 400'000;
inline constexpr size_t kMaxImagePath = 3'000;

// Null unless the files, which are sorted by path, are those of an image.
template <typename File>
const ImageArchitecture* imageArchitectureOf(const std::vector<File>& files) {
  for (const ImageArchitecture& one : kImageArchitectures) {
    const auto found = std::partition_point(
        files.begin(), files.end(), [&](const File& file) { return file.path < one.config; });
    if (found != files.end() && found->path == one.config && found->size > 0) return &one;
  }
  return nullptr;
}

struct ImageEntry {
  enum class Kind : char { kDirectory = 'd', kFile = 'f', kSymlink = 'l', kFifo = 'p' };
  Kind kind = Kind::kDirectory;
  uint32_t mode = 0755;
  uint32_t uid = 0;
  uint32_t gid = 0;
  int64_t modified = 0;
  std::string path{};          // empty for the root
  std::string target{};        // of a symbolic link, or the first path of a file that has several
  std::string capabilities{};  // the attribute security.capability
  bool operator==(const ImageEntry&) const = default;
};

// "a/b" for "a/b/c", and "" for "a".
std::string_view imageParentOf(std::string_view path);

// Where the release has the content of a file.
std::string imageContentPath(const ImageEntry& file);

// `entries` are sorted by path. Null if there is none.
const ImageEntry* findImageEntry(const std::vector<ImageEntry>& entries, std::string_view path);

std::string encodeImageTable(const std::vector<ImageEntry>& entries);
// The result is sorted, and each entry's parent is a directory of the table. So no path leads
// through a link.
[[nodiscard]] Result<std::vector<ImageEntry>> parseImageTable(std::string_view text);

}  // namespace cctl
