// Addresses the files of a large tree through their open directory, so that the kernel need not
// walk each whole path. It pays when the files come in sorted order.
#pragma once

#include <fcntl.h>

#include <string>
#include <string_view>

#include "base/fd.h"

namespace cctl {

class TreeCursor {
 public:
  // The arguments for openat(2) and its kin.
  struct Entry {
    int dir;  // -1 if it cannot be opened, so that the call fails
    const char* name;
  };

  explicit TreeCursor(std::string top) : top_(std::move(top)) {}

  // `path` is relative to the top. The result lasts until the next call, and as long as `path`.
  Entry at(const std::string& path) {
    const std::string_view parent = std::string_view(path).substr(0, path.rfind('/') + 1);
    if (!dir_ || parent != parent_) {
      parent_ = parent;
      dir_.reset(::open((top_ + "/" + parent_).c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
    }
    return {dir_.get(), path.c_str() + parent.size()};
  }

 private:
  std::string top_;
  std::string parent_;
  Fd dir_;
};

}  // namespace cctl
