// What the command of a `dump` says about the files that it saves. It may be a shell's script.
#pragma once

#include <map>
#include <string>
#include <vector>

namespace cctl {

// It runs sqlite3 and no archiver, so it saves nothing but databases.
bool isSqliteDump(const std::vector<std::string>& dump);

// Whether it has a path that ends with `path`, or a variable with one. `path` begins with a slash.
bool dumpNamesFile(std::vector<std::string> dump, const std::map<std::string, std::string>& env,
                   const std::string& path);

}  // namespace cctl
