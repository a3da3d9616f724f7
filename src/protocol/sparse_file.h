// Sends a file without its holes and its pages of zeros (PROTOCOL.md, "core-fetch").
//
// A frame is an offset of 8 bytes, and then a compressed frame (frame_compression.h) with the bytes
// at that offset. The last frame has the file's size as its offset, and nothing else.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/fd.h"
#include "base/result.h"
#include "protocol/frame_compression.h"

namespace cctl::protocol {

class SparseFileReader {
 public:
  explicit SparseFileReader(Fd file) : file_(std::move(file)) {}

  // Reads the next 60 KiB that are no hole, and returns their frames: none, if all are zeros.
  [[nodiscard]] Result<std::vector<std::string>> next();
  bool hasEnded() const { return has_ended_; }

 private:
  Fd file_;
  uint64_t offset_ = 0;
  bool has_ended_ = false;
  FrameCompressor compressor_;
  std::string block_;
};

// Writes one frame to a file that was empty before the first. What no frame covers stays a hole.
[[nodiscard]] Result<void> writeSparseFrame(int fd, std::string_view frame);

}  // namespace cctl::protocol
