#include "release/zip_directory.h"

#include <unistd.h>

#include <algorithm>
#include <map>
#include <string>
#include <string_view>

#include "model/core/utf8.h"

namespace cctl::release {
namespace {

constexpr size_t kZipEndSize = 22;
constexpr size_t kZip64EndSize = 56;
constexpr size_t kZip64LocatorSize = 20;
constexpr size_t kZipRecordSize = 46;
constexpr size_t kZipLocalHeaderSize = 30;
constexpr uint64_t kInZip64Field = 0xffff'ffff;

// What lies outside the file reads as zeros, which no signature matches.
std::string zipBytes(int fd, uint64_t offset, size_t size) {
  std::string bytes(size, '\0');
  if (::pread(fd, bytes.data(), size, static_cast<off_t>(offset)) < 0) bytes.assign(size, '\0');
  return bytes;
}

uint64_t zipNumber(std::string_view bytes, size_t at, size_t width) {
  uint64_t number = 0;
  for (size_t i = std::min(at + width, bytes.size()); i > at; --i)
    number = number << 8 | static_cast<unsigned char>(bytes[i - 1]);
  return number;
}

std::unexpected<Error> damagedZipDirectory() {
  return fail(Code::kBadInput, "the zip file's directory is damaged");
}

struct ZipExtent {
  uint64_t begin = 0;
  uint64_t end = 0;
  uint64_t prefix = 0;  // bytes before the archive, such as a script, which offsets do not count
};

Result<ZipExtent> findZipDirectory(int fd) {
  const auto size = static_cast<uint64_t>(std::max<off_t>(::lseek(fd, 0, SEEK_END), 0));
  const uint64_t tail_size = std::min<uint64_t>(size, kZipEndSize + 0xffff);  // with a comment
  const std::string tail = zipBytes(fd, size - tail_size, tail_size);
  const size_t found = tail.rfind("PK\5\6", tail.size() - kZipEndSize);
  if (found == std::string::npos) return damagedZipDirectory();
  uint64_t end = size - tail_size + found;
  uint64_t length = zipNumber(tail, found + 12, 4);
  uint64_t offset = zipNumber(tail, found + 16, 4);
  const uint64_t zip64_at = end - kZip64LocatorSize - kZip64EndSize;
  if (const std::string zip64 = zipBytes(fd, zip64_at, kZip64EndSize);
      zip64.starts_with("PK\6\6")) {
    end = zip64_at;
    length = zipNumber(zip64, 40, 8);
    offset = zipNumber(zip64, 48, 8);
  }
  if (length > end || offset > end - length) return damagedZipDirectory();
  return ZipExtent{end - length, end, end - length - offset};
}

// The zip64 field has the size, the compressed size and the offset, each only if it overflowed.
uint64_t localHeaderOffset(std::string_view record, std::string_view extra) {
  if (const uint64_t offset = zipNumber(record, 42, 4); offset != kInZip64Field) return offset;
  size_t at = 0;
  while (at < extra.size() && zipNumber(extra, at, 2) != 1) at += 4 + zipNumber(extra, at + 2, 2);
  for (const size_t size_at : {20U, 24U})
    if (zipNumber(record, size_at, 4) == kInZip64Field) at += 8;
  return zipNumber(extra, at + 4, 8);
}

// Both headers have the flag for encryption, the compression method and the name.
bool zipHeadersAgree(std::string_view local, std::string_view record, std::string_view name) {
  return local.starts_with("PK\3\4") && (local[6] & 1) == (record[8] & 1) &&
         zipNumber(local, 8, 2) == zipNumber(record, 10, 2) &&
         zipNumber(local, 26, 2) == name.size() && local.ends_with(name);
}

}  // namespace

Result<std::vector<uint32_t>> readZipChecksums(int fd) {
  CCTL_TRY(const ZipExtent directory, findZipDirectory(fd));
  std::map<uint64_t, uint32_t> by_offset;
  for (uint64_t at = directory.begin; at < directory.end;) {
    const std::string record = zipBytes(fd, at, kZipRecordSize);
    if (!record.starts_with("PK\1\2")) return damagedZipDirectory();
    const std::string name = zipBytes(fd, at + record.size(), zipNumber(record, 28, 2));
    const std::string extra =
        zipBytes(fd, at + record.size() + name.size(), zipNumber(record, 30, 2));
    at += record.size() + name.size() + extra.size() + zipNumber(record, 32, 2);

    const uint64_t offset = directory.prefix + localHeaderOffset(record, extra);
    const std::string local = zipBytes(fd, offset, kZipLocalHeaderSize + name.size());
    const auto checksum = static_cast<uint32_t>(zipNumber(record, 16, 4));
    if (!zipHeadersAgree(local, record, name) || !by_offset.emplace(offset, checksum).second)
      return fail(Code::kBadInput, "the header of \"{}\" is damaged", printable(name));
  }
  std::vector<uint32_t> checksums;
  checksums.reserve(by_offset.size());
  for (const auto& [offset, checksum] : by_offset) checksums.push_back(checksum);
  return checksums;
}

}  // namespace cctl::release
