// The entries of a tar or zip archive, with the names and bytes that tar and unzip give them. This
// and tar_writer.h are the only interfaces to libarchive.
#pragma once

#include <sys/types.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"

namespace cctl::release {

struct ArchiveEntry {
  enum class Kind { kDirectory, kFile, kSymlink, kHardLink, kFifo, kOther };
  Kind kind = Kind::kOther;
  std::string name;
  std::string target{};  // of a link
  mode_t mode = 0;
  uint64_t size = 0;     // of a file
  int64_t modified = 0;  // in seconds since the epoch
  struct Owner {
    uint64_t number = 0;
    std::string name{};
  };
  Owner user{};
  Owner group{};
  std::string capabilities{};  // the attribute security.capability
};

// Errors are kBadInput for a damaged or unsupported archive.
class ArchiveReader {
 public:
  // The format is detected from the content. `fd` must outlive the result.
  [[nodiscard]] static Result<std::unique_ptr<ArchiveReader>> open(int fd);
  // For the layer of an image, whose digest shows that it is whole. It may lack the end marker, or
  // be empty.
  [[nodiscard]] static Result<std::unique_ptr<ArchiveReader>> openLayer(int fd);
  // For a tar archive in a pipe. It must be whole, and only zeros may follow it.
  [[nodiscard]] static Result<std::unique_ptr<ArchiveReader>> openStream(int fd);
  virtual ~ArchiveReader() = default;

  // nullopt after the last entry.
  [[nodiscard]] virtual Result<std::optional<ArchiveEntry>> next() = 0;
  // The next block of the current file, valid until the next call. Only the last block is short,
  // and the end is an empty one.
  [[nodiscard]] virtual Result<std::string_view> read() = 0;
  // Call it after the last entry: until it succeeds, any of them may be wrong. `on_padding` gets
  // the size of each block that follows the entries, and can end the reading.
  [[nodiscard]] virtual Result<void> verify(
      const std::function<Result<void>(size_t)>& on_padding) = 0;
};

}  // namespace cctl::release
