// Splits text into lines.
#pragma once

#include <sstream>
#include <string>
#include <vector>

namespace cctl {

// Without their line ends. The last line needs none.
inline std::vector<std::string> splitLines(const std::string& text) {
  std::vector<std::string> lines;
  std::istringstream stream(text);
  for (std::string line; std::getline(stream, line);) lines.push_back(line);
  return lines;
}

}  // namespace cctl
