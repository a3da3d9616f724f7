#include "protocol/frame_compression.h"

#include <zlib.h>

namespace cctl::protocol {
namespace {

constexpr char kPlainFrame = 'P';
constexpr char kZlibFrame = 'Z';
constexpr int kFramesSkipped = 15;

}  // namespace

std::string FrameCompressor::compress(std::string_view bytes) {
  if (skipped_ > 0) {
    --skipped_;
    return kPlainFrame + std::string(bytes);
  }
  uLongf size = bytes.size() - bytes.size() / 10;
  std::string frame(1 + size, kZlibFrame);
  if (::compress2(reinterpret_cast<Bytef*>(frame.data() + 1), &size,
                  reinterpret_cast<const Bytef*>(bytes.data()), bytes.size(),
                  Z_BEST_SPEED) == Z_OK) {
    frame.resize(1 + size);
    return frame;
  }
  if (bytes.size() > kMostBytesPerCompressedFrame / 2)
    skipped_ = kFramesSkipped;  // a short one says little
  return kPlainFrame + std::string(bytes);
}

Result<std::string> decompressFrame(std::string_view frame) {
  if (frame.starts_with(kPlainFrame)) return std::string(frame.substr(1));
  std::string bytes(kMostBytesPerCompressedFrame, '\0');
  uLongf size = bytes.size();
  if (!frame.starts_with(kZlibFrame) ||
      ::uncompress(reinterpret_cast<Bytef*>(bytes.data()), &size,
                   reinterpret_cast<const Bytef*>(frame.data() + 1), frame.size() - 1) != Z_OK)
    return fail(Code::kCorrupt, "a frame of the compressed copy is damaged");
  bytes.resize(size);
  return bytes;
}

}  // namespace cctl::protocol
