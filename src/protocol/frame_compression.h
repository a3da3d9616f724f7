// The data frames that a shim compresses (PROTOCOL.md, "Data directories"). It uses zlib, which the
// shim has for its logs; zstd's compressor would make every shim larger.
#pragma once

#include <string>
#include <string_view>

#include "base/result.h"

namespace cctl::protocol {

constexpr size_t kMostBytesPerCompressedFrame = 65'535;

class FrameCompressor {
 public:
  std::string compress(std::string_view bytes);

 private:
  int skipped_ = 0;  // frames still to pass unchanged, because the last one did not shrink
};

[[nodiscard]] Result<std::string> decompressFrame(std::string_view frame);

}  // namespace cctl::protocol
