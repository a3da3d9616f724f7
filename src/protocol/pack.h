// A pack is the compressed form of the bytes that a push sends: kPackMagic, then segments. Each
// segment is a header line and one zstd frame. The frames decode to the needed files, one after
// the other. A segment with a base is a patch: its frame uses a range of that file as its prefix.
//
// A pack of many files also has their lines of the file list (file_list.h), so that a chain passes
// those on too. It begins with kListedPackMagic, a line with the size of the list's segments in 16
// hex digits, and those segments.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/result.h"

namespace cctl::protocol {

inline constexpr std::string_view kPackMagic = "clusterctl-pack 1\n";
inline constexpr std::string_view kListedPackMagic = "clusterctl-pack 2\n";
constexpr size_t kMostUnlistedFiles = 32;

// These bound the memory of both sides, whatever the size of the files.
constexpr uint64_t kMaxSegmentSize = 8u << 20;
constexpr uint64_t kMaxSegmentFrame = 9u << 20;
constexpr uint64_t kMaxSegmentBase = 16u << 20;

struct PackSegment {
  uint64_t size = 0;        // decoded
  uint64_t frame_size = 0;  // encoded
  uint64_t base_offset = 0;
  uint64_t base_size = 0;     // 0: no base
  std::string base_sha256{};  // of a whole file in another version of the service
  bool operator==(const PackSegment&) const = default;
};

// Four numbers of 16 hex digits, the base's SHA-256 or 64 dashes, and a newline.
constexpr size_t kSegmentHeaderSize = 4 * 16 + 64 + 1;
std::string encodeSegmentHeader(const PackSegment& segment);
// kCorrupt if it is malformed or exceeds the limits.
[[nodiscard]] Result<PackSegment> parseSegmentHeader(std::string_view header);

// All that precedes the segments of the files.
std::string encodePackHead(std::string_view list_segments);

// Where a pack has the segments of its list, which may be none. Those of the files follow.
struct PackListRange {
  uint64_t begin = 0;
  uint64_t end = 0;
};
[[nodiscard]] Result<PackListRange> findPackList(int fd);
// The SHA-256 of those segments. Empty if the pack has none, or not all of them yet.
std::string digestOfPackList(int fd);

// Reads exactly `size` bytes at `offset` into `out`. kCorrupt if the file is shorter.
[[nodiscard]] Result<void> readRange(int fd, uint64_t offset, uint64_t size, std::string& out);

}  // namespace cctl::protocol
