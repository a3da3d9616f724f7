#include "model/core/sqlite_dump.h"

#include <algorithm>
#include <array>

#include "base/split.h"

namespace cctl {
namespace {

bool hasWordEndingIn(const std::vector<std::string>& arguments, const std::string& path) {
  const auto matches = [&](std::string_view word) {
    return word.ends_with(path) || word == std::string_view(path).substr(1);
  };
  return std::ranges::any_of(arguments, [&](const std::string& one) {
    return matches(one) || std::ranges::any_of(splitAt(one, " \t\n\"'$&():;<=>?{|}#"), matches);
  });
}

}  // namespace

bool isSqliteDump(const std::vector<std::string>& dump) {
  const auto runs = [&](const char* program) { return hasWordEndingIn(dump, program); };
  // A script that imports Python's module of that name may save anything.
  return runs("/sqlite3") &&
         std::ranges::none_of(std::array{"/tar", "/bsdtar", "/zip", "/cpio", "/pax", "/import"},
                              runs);
}

bool dumpNamesFile(std::vector<std::string> dump, const std::map<std::string, std::string>& env,
                   const std::string& path) {
  for (const auto& [name, value] : env)
    if (hasWordEndingIn(dump, "/" + name)) dump.push_back(value);
  return hasWordEndingIn(dump, path);
}

}  // namespace cctl
