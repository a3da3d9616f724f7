#include "shim/releases/packs.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zstd.h>

#include <cerrno>
#include <memory>
#include <vector>

#include "base/digest.h"
#include "base/file.h"
#include "model/core/host_paths.h"
#include "model/core/names.h"
#include "protocol/file_list.h"
#include "protocol/pack.h"

namespace cctl::shim {
namespace {

constexpr std::chrono::hours kPackLifetime{24};

std::string transfersDir(const std::string& root) {
  return paths::join(paths::shimStateDir(root), "transfers");
}

std::vector<std::string> packPaths(const std::string& root, const std::string& prefix) {
  std::vector<std::string> found;
  const std::string directory = transfersDir(root);
  for (const std::string& name : listDir(directory).value_or(std::vector<std::string>()))
    if (name.starts_with(prefix)) found.push_back(paths::join(directory, name));
  return found;
}

// The shim is linked without zstd's decoders for its pre-1.0 formats, so no such frame may reach
// the library. It accepts several frames in one buffer, which is why the size is checked too.
bool isOneZstdFrame(std::string_view frame) {
  return frame.starts_with("\x28\xb5\x2f\xfd") &&
         ZSTD_findFrameCompressedSize(frame.data(), frame.size()) == frame.size();
}

Result<void> decodeFrame(std::string_view frame, std::string_view base, std::string& out) {
  const std::unique_ptr<ZSTD_DCtx, decltype(&ZSTD_freeDCtx)> context(ZSTD_createDCtx(),
                                                                     ZSTD_freeDCtx);
  if (!context || !isOneZstdFrame(frame) ||
      ZSTD_isError(ZSTD_DCtx_refPrefix(context.get(), base.data(), base.size())) != 0 ||
      ZSTD_decompressDCtx(context.get(), out.data(), out.size(), frame.data(), frame.size()) !=
          out.size())
    return fail(Code::kCorrupt, "a segment of the pack cannot be decoded");
  return {};
}

Result<void> decodeSegments(const Fd& pack, uint64_t begin, uint64_t end,
                            const std::function<std::string(const std::string&)>& path_of,
                            const std::function<Result<void>(std::string_view)>& sink) {
  std::string header;
  std::string frame;
  std::string base;
  std::string decoded;
  for (uint64_t at = begin; at < end;) {
    CCTL_CHECK(protocol::readRange(pack.get(), at, protocol::kSegmentHeaderSize, header));
    CCTL_TRY(const protocol::PackSegment segment, protocol::parseSegmentHeader(header));
    CCTL_CHECK(protocol::readRange(pack.get(), at + header.size(), segment.frame_size, frame));
    at += header.size() + frame.size();
    base.clear();
    if (segment.base_size > 0) {
      CCTL_TRY(const Fd file,
               openFile(path_of(segment.base_sha256), O_RDONLY | O_NOFOLLOW | O_NONBLOCK));
      CCTL_CHECK(protocol::readRange(file.get(), segment.base_offset, segment.base_size, base));
    }
    decoded.resize(segment.size);
    CCTL_CHECK(decodeFrame(frame, base, decoded));
    CCTL_CHECK(sink(decoded));
  }
  return {};
}

}  // namespace

Result<Fd> openPack(const std::string& root, const protocol::PackPutRequest& request) {
  CCTL_CHECK(parseServiceName(request.service));
  if (!isSha256Hex(request.id)) return fail(Code::kBadInput, "a pack is named by 64 hex digits");
  const std::string path = paths::join(transfersDir(root), request.service + "@" + request.id);
  for (const std::string& other : packPaths(root, request.service + "@"))
    if (other != path) CCTL_CHECK(removeTree(other));
  CCTL_CHECK(makeDirs(transfersDir(root), 0700));
  CCTL_TRY(Fd fd, openFile(path, O_RDWR | O_CREAT | O_NOFOLLOW, 0600));
  if (::lseek(fd.get(), 0, SEEK_END) < 0) return failErrno(errno, path);
  return fd;
}

std::string findPack(const std::string& root, const std::string& service) {
  const std::vector<std::string> found = packPaths(root, service + "@");
  return found.empty() ? std::string() : found.front();
}

void removePack(const std::string& root, const std::string& service) {
  for (const std::string& path : packPaths(root, service + "@")) ::unlink(path.c_str());
}

void removeStalePacks(const std::string& root, WallTime now) {
  for (const std::string& path : packPaths(root, "")) {
    struct stat info{};
    if (::lstat(path.c_str(), &info) == 0 &&
        now - WallTime(std::chrono::seconds(info.st_mtime)) > kPackLifetime)
      ::unlink(path.c_str());
  }
}

std::optional<std::vector<protocol::ReleaseFile>> readPackedList(const std::string& root,
                                                                 const std::string& service,
                                                                 const std::string& digest) {
  if (digest.empty()) return std::nullopt;
  const auto pack = openFile(findPack(root, service), O_RDONLY | O_NOFOLLOW);
  if (!pack || protocol::digestOfPackList(pack->get()) != digest) return std::nullopt;
  std::vector<protocol::ReleaseFile> files;
  std::string lines;
  const auto take = [&](std::string_view bytes) -> Result<void> {
    if (files.size() > protocol::kMaxListedFiles)
      return fail(Code::kRefused, "the file list is too large");
    return protocol::takeFileLines(lines += bytes, files);
  };
  const auto list = protocol::findPackList(pack->get());
  const auto no_base = [](const std::string&) { return std::string(); };
  if (!list || !decodeSegments(*pack, list->begin, list->end, no_base, take)) return std::nullopt;
  return files;
}

Result<void> decodePack(const std::string& path,
                        const std::function<std::string(const std::string&)>& path_of,
                        const std::function<Result<void>(std::string_view)>& sink) {
  CCTL_TRY(const Fd pack, openFile(path, O_RDONLY | O_NOFOLLOW));
  const off_t end = ::lseek(pack.get(), 0, SEEK_END);
  if (end < 0) return failErrno(errno, path);
  CCTL_TRY(const protocol::PackListRange list, protocol::findPackList(pack.get()));
  return decodeSegments(pack, list.end, static_cast<uint64_t>(end), path_of, sink);
}

}  // namespace cctl::shim
