#include "shim/os/programs.h"

#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/split.h"
#include "model/core/host_paths.h"

namespace cctl::shim {

bool isExecutableFile(const std::string& path) {
  struct stat info{};
  return ::stat(path.c_str(), &info) == 0 && S_ISREG(info.st_mode) && (info.st_mode & 0111) != 0;
}

std::string findProgram(const std::string& name, std::string_view search_path,
                        const std::function<bool(const std::string&)>& is_executable) {
  for (const std::string_view dir : splitAt(search_path, ":"))
    if (std::string path = paths::join(std::string(dir), name);
        dir.starts_with('/') && is_executable(path))
      return path;
  return {};
}

Result<Fd> makeInputFile(std::string_view text) {
  Fd file(::memfd_create("clusterctl-input", MFD_CLOEXEC));
  if (!file) return failErrno(errno, "cannot create a file in memory");
  CCTL_CHECK(writeAll(file.get(), text));
  if (::lseek(file.get(), 0, SEEK_SET) != 0)
    return failErrno(errno, "cannot rewind a file in memory");
  return file;
}

}  // namespace cctl::shim
