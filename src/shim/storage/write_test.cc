#include "shim/storage/write_test.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "base/fd.h"

namespace cctl::shim {

namespace {

// The errno, or 0.
int tryWrite(const std::string& dir) {
  const Fd file(::open(dir.c_str(), O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600));
  return file && ::write(file.get(), "x", 1) == 1 ? 0 : errno;
}

bool isOfBrokenDisk(int error) { return error == EROFS || error == EIO || error == EUCLEAN; }

}  // namespace

std::string whyUnwritable(const std::string& dir) {
  const int error = tryWrite(dir);
  return isOfBrokenDisk(error) || error == ENOSPC || error == EDQUOT ? std::strerror(error) : "";
}

std::string whyBroken(const std::string& dir) {
  const int error = tryWrite(dir);
  return isOfBrokenDisk(error) ? std::strerror(error) : "";
}

// After an error, ext4 refuses writes without a change of the mount's flags.
bool isOnReadOnlyDisk(const std::string& dir) { return tryWrite(dir) == EROFS; }

}  // namespace cctl::shim
