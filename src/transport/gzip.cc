#include "transport/gzip.h"

#include <zlib.h>

#include <map>
#include <mutex>
#include <utility>

namespace cctl::ssh {
namespace {

Result<std::string> gzipped(std::string_view bytes) {
  constexpr int kGzipWindow = MAX_WBITS + 16;
  z_stream stream{};
  if (deflateInit2(&stream, Z_DEFAULT_COMPRESSION, Z_DEFLATED, kGzipWindow, MAX_MEM_LEVEL,
                   Z_DEFAULT_STRATEGY) != Z_OK)
    return fail(Code::kError, "no memory to compress the shim");
  std::string packed(deflateBound(&stream, bytes.size()), '\0');
  stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(bytes.data()));
  stream.avail_in = static_cast<uInt>(bytes.size());
  stream.next_out = reinterpret_cast<Bytef*>(packed.data());
  stream.avail_out = static_cast<uInt>(packed.size());
  const int status = deflate(&stream, Z_FINISH);
  deflateEnd(&stream);
  if (status != Z_STREAM_END)
    return fail(Code::kError, "cannot compress the shim: {}", zError(status));
  return packed.substr(0, stream.total_out);
}

}  // namespace

Result<std::string_view> gzippedOnce(const std::string& digest, std::string_view bytes) {
  static std::mutex mutex;
  static std::map<std::string, std::string> by_digest;
  const std::lock_guard lock(mutex);
  if (!by_digest.contains(digest)) {
    CCTL_TRY(std::string packed, gzipped(bytes));
    by_digest[digest] = std::move(packed);
  }
  return by_digest.at(digest);
}

}  // namespace cctl::ssh
