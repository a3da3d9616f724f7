// Finds a program's own files in its log directory. The service controls that directory, so files
// are opened with its rights, and a symbolic link is followed only while it stays inside.
#pragma once

#include <sys/stat.h>

#include <optional>
#include <string>
#include <vector>

#include "base/fd.h"
#include "base/result.h"
#include "shim/os/users.h"

namespace cctl::shim {

struct FoundLogFile {
  std::string name;  // relative to the directory
  Fd file;
  struct stat info{};
};

struct FoundLogFiles {
  std::vector<FoundLogFile> files;                           // each once, the newest last
  std::vector<std::pair<std::string, std::string>> skipped;  // a name, and why
};

class LogDirectory {
 public:
  static constexpr size_t kMostFiles = 100;

  // The directory's owner is taken to be the service's user, whose rights apply.
  explicit LogDirectory(std::string path);

  // The newest regular files that match the glob, without the shim's own. A `*` matches no `/`.
  FoundLogFiles find(const std::string& pattern) const;

 private:
  const std::string path_;
  std::optional<User> owner_;
};

}  // namespace cctl::shim
