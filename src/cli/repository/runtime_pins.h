// Compares the versions of Python, Node and Ruby that a repository asks for with those in use.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "cli/repository/repository_files.h"

namespace cctl::cli {

// What `PROGRAM --version` prints on this machine. Empty if it does not run.
using AskVersion = std::function<std::string(const std::string& program)>;

// `range` is a version or its start, or has the operators of npm, pip or Bundler. An alias such as
// "lts/iron" matches nothing.
bool isInVersionRange(std::string_view version, std::string_view range);

// One text for each runtime with a pin that this machine's version does not match.
std::vector<std::string> findUnmetPins(const RepositoryFiles& files, const AskVersion& ask);

}  // namespace cctl::cli
