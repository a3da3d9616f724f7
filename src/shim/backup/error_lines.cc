#include "shim/backup/error_lines.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <vector>

#include "base/split.h"
#include "model/core/utf8.h"

namespace cctl::shim {
namespace {

constexpr int kShownLastLines = 5;
constexpr int kShownCauses = 3;
constexpr size_t kShownLineBytes = 400;

bool reportsError(std::string_view line) {
  constexpr std::array kMarks{
      "ERROR", "FATAL", "PANIC", "error:", "Error:", "Error ", "Fatal:", "fatal:"};
  return std::ranges::any_of(kMarks, [&](const char* mark) { return line.contains(mark); });
}

}  // namespace

std::string chooseErrorLines(std::string_view errors) {
  auto lines = splitAt(errors, "\r\n");
  std::ranges::reverse(lines);
  std::vector<std::string_view> chosen;
  int seen = 0;
  int causes = 0;
  for (const std::string_view whole : lines) {
    if (whole.empty()) continue;
    const std::string_view line = whole.substr(0, kShownLineBytes);
    const bool is_cause = reportsError(line) && ++causes <= kShownCauses;
    if (++seen <= kShownLastLines || is_cause) chosen.insert(chosen.begin(), line);
  }
  return fmt::format("{}", fmt::join(chosen, " | "));
}

std::vector<std::string> warningsOfLoad(std::string_view errors) {
  constexpr std::string_view kMark = "clusterctl: ";
  constexpr size_t kMostWarnings = 8;
  std::vector<std::string> warnings;
  for (const std::string_view line : splitAt(errors, "\r\n"))
    if (line.starts_with(kMark) && warnings.size() < kMostWarnings)
      warnings.push_back(printable(line.substr(kMark.size()), kShownLineBytes));
  return warnings;
}

}  // namespace cctl::shim
