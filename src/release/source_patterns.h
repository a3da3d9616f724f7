// The patterns of --exclude and --executable.
#pragma once

#include <string>
#include <vector>

namespace cctl::release {

struct SourcePatterns {
  std::vector<std::string> exclude{};
  std::vector<std::string> executable{};
};

// `path` is relative to the release. As in .gitignore, a pattern without a slash before its end
// matches a name at any depth, one that ends in a slash matches only directories, and only "**"
// spans directories. What matches a directory matches all below it.
bool matchesSourcePattern(std::string pattern, const std::string& path, bool is_directory);

// A pattern that matches only this path.
std::string exactSourcePattern(const std::string& path);

}  // namespace cctl::release
