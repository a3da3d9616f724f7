#include "shim/supervise/core_unpacking.h"

#include <poll.h>
#include <sys/statvfs.h>
#include <unistd.h>
#include <zstd.h>

#include <cerrno>
#include <csignal>
#include <functional>
#include <memory>

#include "base/cancel.h"
#include "shim/launch/launcher.h"
#include "shim/launch/tool_plans.h"
#include "shim/os/child.h"

namespace cctl::shim {
namespace {

constexpr size_t kUnpackBlock = 1U << 16;
constexpr Millis kCoredumpctlSilence{300'000};

// Takes the next bytes. False: send no more.
using CoreSink = std::function<bool(std::string_view)>;

uint64_t freeBytesBeside(int file) {
  struct statvfs disk{};
  return ::fstatvfs(file, &disk) == 0 ? disk.f_bavail * disk.f_frsize : 0;
}

// Each of these returns true if it has sent the whole core.

bool sendPlainCore(int from, const CoreSink& sink) {
  std::string block(kUnpackBlock, '\0');
  for (pollfd input{from, POLLIN, 0};;) {
    if (::poll(&input, 1, static_cast<int>(kCoredumpctlSilence.count())) == 0) return false;
    const ssize_t got = ::read(from, block.data(), block.size());
    if (got < 0 && (errno == EINTR || errno == EAGAIN)) continue;
    if (got <= 0) return got == 0;
    if (!sink({block.data(), static_cast<size_t>(got)})) return false;
  }
}

bool sendZstdCore(int from, const CoreSink& sink) {
  const std::unique_ptr<ZSTD_DCtx, decltype(&ZSTD_freeDCtx)> context(ZSTD_createDCtx(),
                                                                     ZSTD_freeDCtx);
  std::string block(kUnpackBlock, '\0');
  size_t missing = 1;  // 0 at the end of a frame
  const auto decode = [&](std::string_view bytes) {
    ZSTD_inBuffer in{bytes.data(), bytes.size(), 0};
    for (bool has_output = false; in.pos < in.size || has_output;) {
      ZSTD_outBuffer out{block.data(), block.size(), 0};
      missing = ZSTD_decompressStream(context.get(), &out, &in);
      if (ZSTD_isError(missing) != 0 || !sink({block.data(), out.pos})) return false;
      has_output = out.pos == out.size && missing != 0;
    }
    return true;
  };
  return context && sendPlainCore(from, decode) && missing == 0;
}

// coredumpctl writes to a pipe. With -o, it would follow a link in the service's directory, and
// obey no limit.
bool sendByCoredumpctl(const StoredCore& stored, int pid, const CoreSink& sink) {
  auto pipe = makePipe();
  if (!pipe) return false;
  const auto tool = Launcher().start(
      planTool({"coredumpctl", "dump", std::to_string(pid), "COREDUMP_FILENAME=" + stored.path}),
      {.out = pipe->write.get()});
  if (!tool) return false;
  pipe->write.reset();
  const int child = tool->process.pid;
  if (sendPlainCore(pipe->read.get(), sink))
    for (const Deadline end = Deadline::in(kCoredumpctlSilence); !end.passed(); ::usleep(10'000))
      if (const auto exit = peekExit(child)) return reapChild(child) && exit->exit_status == 0;
  signalOwnGroup(child, SIGKILL);
  return false;
}

}  // namespace

bool unpackCore(const StoredCore& stored, int pid, int from, int to, uint64_t limit) {
  const uint64_t reserve = freeBytesBeside(to) / 2;
  uint64_t size = 0;
  const CoreSink write = [&](std::string_view bytes) {
    bytes = bytes.substr(0, limit - size);
    if (bytes.find_first_not_of('\0') != std::string_view::npos &&
        (freeBytesBeside(to) < reserve + bytes.size() ||
         ::pwrite(to, bytes.data(), bytes.size(), static_cast<off_t>(size)) !=
             static_cast<ssize_t>(bytes.size())))
      return false;
    size += bytes.size();
    return size < limit;
  };
  const bool is_whole = stored.compression.empty()    ? sendPlainCore(from, write)
                        : stored.compression == "zst" ? sendZstdCore(from, write)
                                                      : sendByCoredumpctl(stored, pid, write);
  return (is_whole || size == limit) && ::ftruncate(to, static_cast<off_t>(size)) == 0;
}

}  // namespace cctl::shim
