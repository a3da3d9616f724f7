// Finds a SQLite database that was replaced without its write-ahead log. SQLite would apply the old
// log to it. Blocks.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "base/clock.h"
#include "base/result.h"

namespace cctl::shim {

struct LoggedDatabase {
  struct File {
    uint64_t inode = 0;  // 0: it is missing or empty
    WallTime written{};
    bool operator==(const File&) const = default;
  };
  File main{};
  File log{};
};
using LoggedDatabases = std::map<std::string, LoggedDatabase>;  // by the path below the directory

LoggedDatabases findLoggedDatabases(const std::string& dir);

[[nodiscard]] Result<void> checkNoStaleLog(const std::string& dir, const LoggedDatabases& before);

}  // namespace cctl::shim
