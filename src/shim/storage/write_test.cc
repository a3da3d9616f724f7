#include "shim/storage/write_test.h"

#include <fcntl.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "base/fd.h"

namespace cctl::shim {

std::string whyUnwritable(const std::string& dir) {
  const Fd file(::open(dir.c_str(), O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600));
  if (file && ::write(file.get(), "x", 1) == 1) return "";
  const int error = errno;
  const bool is_of_disk =
      error == EROFS || error == EIO || error == ENOSPC || error == EDQUOT || error == EUCLEAN;
  return is_of_disk ? std::strerror(error) : "";
}

bool isOnReadOnlyDisk(const std::string& path) {
  struct statvfs figures {};
  return ::statvfs(path.c_str(), &figures) == 0 && (figures.f_flag & ST_RDONLY) != 0;
}

}  // namespace cctl::shim
