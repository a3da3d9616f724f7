// Tells the files that a dump of SQLite stands for from those beside them. Blocks.
#pragma once

#include <optional>
#include <set>

#include "protocol/generation_spec.h"
#include "shim/backup/load_outcome.h"

namespace cctl::shim {

// Its paths are below the saved directory, and begin with a slash.
struct DumpScope {
  std::set<std::string> databases{};
  std::set<std::string> others{};  // files and whole directories
  // A dump with other files may be an archive of everything, so a later file proves no gap.
  WallTime taken = WallTime::max();

  bool covers(const std::string& path) const;
};

// For a command that runs sqlite3: the files in `dir` that it names. If none of them is a database,
// all databases count.
DumpScope scopeByCommand(const protocol::GenerationSpec& spec, const std::string& dir);

// For any command: what its load has written into `loaded`. nullopt without a SQLite database,
// because a server's own files cannot be told from the rest.
std::optional<DumpScope> scopeByLoad(const protocol::GenerationSpec& spec,
                                     const std::string& loaded, const LoadOutcome& load,
                                     WallTime taken);

// Whether `backup.omit` has this path, which is below the saved directory.
bool isOmitted(const protocol::BackupSpec& backup, const std::string& path);

// The path of a file of data in `dir` that the dump lacks, or empty.
std::string findUndumpedFile(const protocol::BackupSpec& backup, const std::string& dir,
                             const DumpScope& scope);

// It is not empty, hidden or transient, and no log or cache.
bool isFileOfData(const std::string& path, uint64_t size);

}  // namespace cctl::shim
