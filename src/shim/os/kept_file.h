// A file of /proc that stays open, because a restart reads it and should not wait for the lookup.
#pragma once

#include <fcntl.h>
#include <unistd.h>

#include <utility>

namespace cctl::shim {

class KeptProcFile {
 public:
  explicit constexpr KeptProcFile(const char* path) : path_(path) {}

  // Opens it if this process has not yet, and returns whether it tried. A worker opens its own: it
  // may have closed the inherited descriptor, and must not use up the shim's events.
  bool openIfNeeded() {
    const pid_t own = ::getpid();
    if (std::exchange(opener_, own) == own && fd_ >= 0) return false;
    fd_ = ::open(path_, O_RDONLY | O_CLOEXEC);
    return true;
  }
  int get() const { return fd_; }

 private:
  const char* path_;
  pid_t opener_ = 0;
  int fd_ = -1;
};

}  // namespace cctl::shim
