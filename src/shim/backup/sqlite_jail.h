// Runs the host's sqlite3 on a database of a service. Blocks, and belongs in a worker.
//
// The service controls that file and its journal. So the program runs as the file's owner, without
// capabilities, and sees only the database's directory and the host's programs.
#pragma once

#include <sys/stat.h>

#include <functional>
#include <string>
#include <vector>

#include "base/cancel.h"
#include "base/fd.h"
#include "base/result.h"

namespace cctl::shim {

// Gives the worker its own mount namespace. Descriptors from before it cannot be mounted there.
// The error says why this host cannot run sqlite3.
[[nodiscard]] Result<void> prepareForSqlite();

struct OpenDatabase {
  Fd dir;
  std::string name;
  Fd file;
  struct stat info{};
};
// `path` is below `top`, and begins with a slash.
[[nodiscard]] Result<OpenDatabase> openDatabase(const Fd& top, const std::string& path);

struct SqliteCall {
  std::vector<std::string> commands;
  Deadline deadline;
  const Fd* out_dir = nullptr;            // the program sees it as /out
  std::function<Result<void>()> guard{};  // see BlockingProcess
};
// Returns its output, without repeated lines. An error has its last words.
[[nodiscard]] Result<std::string> runSqlite(const OpenDatabase& database, const SqliteCall& call);

}  // namespace cctl::shim
