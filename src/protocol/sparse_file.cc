#include "protocol/sparse_file.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "base/file.h"
#include "protocol/data_archive.h"

namespace cctl::protocol {
namespace {

constexpr size_t kSparsePage = 4096;
constexpr size_t kSparseBlock = kMostBytesPerCompressedFrame / kSparsePage * kSparsePage;
constexpr size_t kSparseOffsetSize = 8;

std::string sparseFrame(uint64_t offset, std::string_view compressed) {
  std::string frame;
  packed::appendNumber(frame, offset);
  frame += compressed;
  return frame;
}

// The length of the pages at the front that are all zeros, or of those that are not.
size_t lengthOfPages(std::string_view bytes, bool are_zeros) {
  size_t length = 0;
  while (length < bytes.size() && packed::isZeros(bytes.substr(length, kSparsePage)) == are_zeros)
    length += kSparsePage;
  return std::min(length, bytes.size());
}

}  // namespace

Result<std::vector<std::string>> SparseFileReader::next() {
  off_t start = ::lseek(file_.get(), static_cast<off_t>(offset_), SEEK_DATA);
  if (start < 0 && errno == ENXIO)
    start = ::lseek(file_.get(), 0, SEEK_END);  // only a hole is left
  if (start >= 0) offset_ = static_cast<uint64_t>(start);
  block_.resize(kSparseBlock);
  const ssize_t got =
      ::pread(file_.get(), block_.data(), block_.size(), static_cast<off_t>(offset_));
  if (got < 0) return failErrno(errno, "reading the file");
  has_ended_ = got == 0;
  std::vector<std::string> frames;
  if (has_ended_) frames.push_back(sparseFrame(offset_, ""));
  for (std::string_view rest(block_.data(), static_cast<size_t>(got)); !rest.empty();) {
    const size_t zeros = lengthOfPages(rest, true);
    const std::string_view data = rest.substr(zeros, lengthOfPages(rest.substr(zeros), false));
    if (!data.empty()) frames.push_back(sparseFrame(offset_ + zeros, compressor_.compress(data)));
    offset_ += zeros + data.size();
    rest.remove_prefix(zeros + data.size());
  }
  return frames;
}

Result<void> writeSparseFrame(int fd, std::string_view frame) {
  if (frame.size() < kSparseOffsetSize)
    return fail(Code::kCorrupt, "a frame of the file has no offset");
  const auto offset = static_cast<off_t>(packed::numberOf(frame.substr(0, kSparseOffsetSize)));
  frame.remove_prefix(kSparseOffsetSize);
  if ((frame.empty() ? ::ftruncate(fd, offset) : ::lseek(fd, offset, SEEK_SET)) < 0)
    return failErrno(errno, "writing the file");
  if (frame.empty()) return {};
  CCTL_TRY(const std::string bytes, decompressFrame(frame));
  return writeAll(fd, bytes);
}

}  // namespace cctl::protocol
