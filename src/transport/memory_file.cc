#include "transport/memory_file.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <cerrno>

#include "base/file.h"

namespace cctl::ssh {

Result<MemoryFile> MemoryFile::create(std::string_view content) {
  Fd fd(::memfd_create("clusterctl", MFD_CLOEXEC));
  if (!fd || ::fchmod(fd.get(), 0600) != 0 || ::fcntl(fd.get(), F_SETFL, O_APPEND) != 0) {
    return failErrno(errno, "memfd_create");
  }
  CCTL_CHECK(writeAll(fd.get(), content));
  return MemoryFile(std::move(fd));
}

std::string MemoryFile::path() const {
  // Not getpid(): /proc may belong to another pid namespace.
  std::array<char, 32> pid{};
  if (::readlink("/proc/self", pid.data(), pid.size() - 1) < 0) pid[0] = '0';
  return fmt::format("/proc/{}/fd/{}", pid.data(), fd());
}

std::string MemoryFile::tail(size_t limit) const {
  struct stat info{};
  if (::fstat(fd(), &info) != 0) return {};
  std::string text(std::min(static_cast<size_t>(info.st_size), limit), '\0');
  const off_t from = info.st_size - static_cast<off_t>(text.size());
  const ssize_t got = ::pread(fd(), text.data(), text.size(), from);
  text.resize(static_cast<size_t>(std::max<ssize_t>(got, 0)));
  return text;
}

}  // namespace cctl::ssh
