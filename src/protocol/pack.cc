#include "protocol/pack.h"

#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <charconv>
#include <utility>

#include "base/digest.h"
#include "protocol/file_list.h"

namespace cctl::protocol {
namespace {

off_t sizeOfPack(int fd) {
  struct stat info{};
  return ::fstat(fd, &info) == 0 ? info.st_size : 0;
}

}  // namespace

std::string encodeSegmentHeader(const PackSegment& segment) {
  return fmt::format("{:016x}{:016x}{:016x}{:016x}{:-<64}\n", segment.size, segment.frame_size,
                     segment.base_offset, segment.base_size, segment.base_sha256);
}

Result<PackSegment> parseSegmentHeader(std::string_view header) {
  const auto malformed = [] { return fail(Code::kCorrupt, "the pack has a malformed segment"); };
  if (header.size() != kSegmentHeaderSize || header.back() != '\n') return malformed();
  PackSegment segment;
  for (uint64_t* number :
       {&segment.size, &segment.frame_size, &segment.base_offset, &segment.base_size}) {
    const std::string_view digits = header.substr(0, 16);
    if (std::from_chars(digits.begin(), digits.end(), *number, 16).ptr != digits.end())
      return malformed();
    header.remove_prefix(digits.size());
  }
  if (segment.base_size > 0) segment.base_sha256 = header.substr(0, 64);
  if (segment.size == 0 || segment.size > kMaxSegmentSize ||
      segment.frame_size > kMaxSegmentFrame || segment.base_size > kMaxSegmentBase ||
      (segment.base_size > 0 && !isSha256Hex(segment.base_sha256)))
    return malformed();
  return segment;
}

std::string encodePackHead(std::string_view list_segments) {
  if (list_segments.empty()) return std::string(kPackMagic);
  return fmt::format("{}{:016x}\n{}", kListedPackMagic, list_segments.size(), list_segments);
}

Result<PackListRange> findPackList(int fd) {
  constexpr size_t kSizeLine = 16 + 1;
  std::string line;
  CCTL_CHECK(readRange(fd, 0, kPackMagic.size(), line));
  if (line == kPackMagic) return PackListRange{line.size(), line.size()};
  if (line != kListedPackMagic) return fail(Code::kCorrupt, "the pack has an unknown format");
  CCTL_CHECK(readRange(fd, kListedPackMagic.size(), kSizeLine, line));
  uint64_t size = 0;
  const auto [end, error] = std::from_chars(line.data(), &line.back(), size, 16);
  if (error != std::errc() || end != &line.back() || size > kMaxFileListBytes)
    return fail(Code::kCorrupt, "the pack has a malformed list");
  constexpr uint64_t kBegin = kListedPackMagic.size() + kSizeLine;
  return PackListRange{kBegin, kBegin + size};
}

std::string digestOfPackList(int fd) {
  const PackListRange list = findPackList(fd).value_or(PackListRange());
  std::string segments;
  const bool has_list = list.end > list.begin && std::cmp_less_equal(list.end, sizeOfPack(fd)) &&
                        readRange(fd, list.begin, list.end - list.begin, segments);
  return has_list ? sha256Hex(segments) : "";
}

Result<void> readRange(int fd, uint64_t offset, uint64_t size, std::string& out) {
  out.resize(size);
  for (size_t done = 0; done < size;) {
    const ssize_t got = ::pread(fd, &out[done], size - done, static_cast<off_t>(offset + done));
    if (got < 0 && errno == EINTR) continue;
    if (got < 0) return failErrno(errno, "read");
    if (got == 0) return fail(Code::kCorrupt, "the file ends after {} bytes", offset + done);
    done += static_cast<size_t>(got);
  }
  return {};
}

}  // namespace cctl::protocol
