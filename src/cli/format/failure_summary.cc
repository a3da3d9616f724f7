#include "cli/format/failure_summary.h"

#include <algorithm>
#include <map>

#include "base/text.h"
#include "cli/format/report.h"
#include "model/core/escape_sequences.h"
#include "model/core/node_set.h"
#include "ops/advice/remedies.h"

namespace cctl::cli {
namespace {

constexpr ptrdiff_t kOutputLinesShown = 12;
constexpr size_t kLongestLineShown = 240;
constexpr size_t kOtherCausesShown = 3;

ops::InstanceFailure shortenedFailure(ops::InstanceFailure failure) {
  if (!failure.exit) return failure;
  std::vector<std::string>& lines = failure.exit->last_lines;
  const ptrdiff_t omitted = std::max<ptrdiff_t>(0, std::ssize(lines) - kOutputLinesShown);
  lines.erase(lines.begin(), lines.begin() + omitted);
  for (std::string& line : lines) {
    line = withoutEscapeSequences(line);
    if (const std::string start = fmt::format("{:.{}}", line, kLongestLineShown); start != line)
      line = start + " …";
  }
  if (omitted > 0) lines.insert(lines.begin(), "…");
  return failure;
}

}  // namespace

std::string failureSummary(const std::vector<ops::InstanceFailure>& failures, bool is_verbose) {
  std::string text;
  if (is_verbose || failures.empty()) {
    for (const ops::InstanceFailure& one : failures) text += failureText(one);
    return text;
  }
  const ops::InstanceFailure& shown = mainFailure(failures);
  std::map<std::string, std::pair<std::vector<InstanceId>, std::set<HostName>>> others;  // by cause
  size_t unlisted = 0;
  for (const ops::InstanceFailure& one : failures) {
    if (&one == &shown) continue;
    if (others.size() == kOtherCausesShown && !others.contains(one.problem)) {
      ++unlisted;
      continue;
    }
    others[one.problem].first.push_back(one.id);
    others[one.problem].second.insert(one.host);
  }
  text = failureText(shortenedFailure(shown));
  for (const auto& [problem, where] : others)
    text += fmt::format("{} on {}: {}\n", foldNames(where.first), foldNames(where.second),
                        printable(problem));
  return unlisted == 0 ? text : text + fmt::format("and {}\n", counted(unlisted, "more failure"));
}

std::string errorBeyond(const std::vector<ops::InstanceFailure>& failures, const Error& error) {
  std::string_view rest = error.message;
  for (const ops::InstanceFailure& one : failures) {
    if (!rest.starts_with(one.text())) continue;
    rest.remove_prefix(one.text().size());
    rest.remove_prefix(std::min(rest.size(), rest.find_first_not_of("\n;, ")));
    break;
  }
  return rest.empty() ? "" : fmt::format("{}\n", rest);
}

const ops::InstanceFailure& mainFailure(const std::vector<ops::InstanceFailure>& failures) {
  return *std::ranges::min_element(failures, {}, &ops::InstanceFailure::unreachable);
}

std::string examineHostText(const HostName& host) {
  return fmt::format("next: clusterctl doctor --limit {}\n", host);
}

std::string nextStepAfter(const ops::InstanceFailure& failure, bool has_log) {
  if (failure.unreachable) return examineHostText(failure.host);
  if (failure.cause.code == Code::kNoSpace)
    return fmt::format("next: make room on {}, then repeat the command\n", failure.host);
  if (!has_log) return "next: fix the cause, then repeat the command\n";
  return fmt::format("next: clusterctl logs {} --host {}\n", failure.id, failure.host);
}

std::string servingText(const ServiceName& service, const std::map<Version, size_t>& serving) {
  std::vector<std::string> parts;
  for (const auto& [version, count] : serving)
    parts.push_back(fmt::format("{} {} version {}", counted(count, "instance"),
                                count == 1 ? "serves" : "serve", version));
  if (parts.empty()) parts.emplace_back("no instance serves");
  return fmt::format("{} now: {}\n", service, fmt::join(parts, ", and "));
}

std::string waysRoundText(const ops::Remedies& remedies) {
  std::string text;
  for (const ops::NextStep& step : remedies) text += ops::remediesText({step}) + "\n";
  return text;
}

}  // namespace cctl::cli
