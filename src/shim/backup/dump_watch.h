// Sees which files a dump opens. What it has not opened, it cannot have saved. Blocks.
#pragma once

#include <map>
#include <set>
#include <string>

#include "base/fd.h"

namespace cctl::shim {

class DumpWatch {
 public:
  // Watches the SQLite databases in `dir` and a sample of the files of data beside them.
  explicit DumpWatch(const std::string& dir);

  // A path below the directory, or empty. Always empty unless a database was opened, because a
  // server dumps from files that it keeps open. Call it once.
  std::string findUnopenedFile();

 private:
  Fd inotify_;
  std::set<std::string> databases_;
  std::map<int, std::string> watched_;
};

}  // namespace cctl::shim
