#include "release/source_patterns.h"

#include <fnmatch.h>

#include <span>
#include <sstream>

namespace cctl::release {
namespace {

std::vector<std::string> pathParts(const std::string& path) {
  std::vector<std::string> parts;
  std::istringstream text(path);
  for (std::string part; std::getline(text, part, '/');)
    if (!part.empty() && part != ".") parts.push_back(part);
  return parts;
}

// `may_end`: the pattern may match the whole path, and not only a directory above it.
bool matchesParts(std::span<const std::string> pattern, std::span<const std::string> path,
                  bool may_end) {
  if (pattern.empty()) return may_end || !path.empty();
  if (path.empty()) return false;
  if (pattern.front() == "**")
    return matchesParts(pattern.subspan(1), path, may_end) ||
           matchesParts(pattern, path.subspan(1), may_end);
  return ::fnmatch(pattern.front().c_str(), path.front().c_str(), 0) == 0 &&
         matchesParts(pattern.subspan(1), path.subspan(1), may_end);
}

}  // namespace

bool matchesSourcePattern(std::string pattern, const std::string& path, bool is_directory) {
  const bool needs_directory = pattern.ends_with('/');
  if (needs_directory) pattern.pop_back();
  if (!pattern.contains('/')) pattern.insert(0, "**/");
  return matchesParts(pathParts(pattern), pathParts(path), is_directory || !needs_directory);
}

std::string exactSourcePattern(const std::string& path) {
  std::string pattern = "/";
  for (const char c : path) {
    if (c == '*' || c == '?' || c == '[' || c == '\\') pattern += '\\';
    pattern += c;
  }
  return pattern;
}

}  // namespace cctl::release
