#include "cli/import/import_report.h"

#include <nlohmann/json.hpp>

#include "base/split.h"
#include "cli/format/file_problems.h"
#include "cli/import/next_commands.h"
#include "cli/terminal/escape.h"

namespace cctl::cli {
namespace {

using compose::Words;

// Equal findings of one file share a line: "compose.yaml:4,9: labels".
Words findingLines(const std::vector<Problem>& findings) {
  std::vector<std::pair<std::string, std::string>> order;
  std::map<std::pair<std::string, std::string>, std::set<int>> numbers;
  for (const Problem& one : findings) {
    const std::pair key(one.where.file, one.hint.empty()
                                            ? one.message
                                            : fmt::format("{}; {}", one.message, one.hint));
    if (!numbers.contains(key)) order.push_back(key);
    numbers[key].insert(one.where.line);
  }
  Words lines;
  for (const auto& key : order) {
    numbers[key].erase(0);
    lines.push_back(fmt::format("{}{}{}: {}", key.first, numbers[key].empty() ? "" : ":",
                                fmt::join(numbers[key], ","), key.second));
  }
  return lines;
}

Words diffLines(std::string_view diff) {
  const std::vector<std::string_view> lines = splitAt(diff, "\n");
  return Words(lines.begin(), lines.end() - 1);
}

Words dataLines(const compose::DataToCopy& data) {
  Words lines;
  for (const auto& [path, source] : data.to_host)
    lines.push_back(fmt::format("{} becomes {}", describeSource(source), path));
  for (const auto& [service, sources] : data.to_volumes)
    for (const auto& [name, source] : sources)
      lines.push_back(
          fmt::format("{} becomes the volume {} of {}/0", describeSource(source), name, service));
  return lines;
}

}  // namespace

std::string importText(const ImportReport& report) {
  const compose::Conversion& result = report.conversion;
  std::string text;
  const auto section = [&](const std::string& heading, const Words& lines) {
    if (!lines.empty())
      text += fmt::format("{}{}:\n", text.empty() ? "" : "\n", printable(heading));
    for (const std::string& line : lines) text += fmt::format("  {}\n", printable(line));
  };
  section(report.dry_run ? "Would write" : "Wrote", report.written);
  section("Changes", diffLines(report.merged.changes));
  section("Kept, although Compose differs", diffLines(report.merged.differences));
  section("Ignored", findingLines(report.ignored));
  section("To check", findingLines(result.notes.sorted()));
  section("Data, which the commands below copy", dataLines(result.data));
  for (const auto& [name, why] : result.refused) section("Refused " + name, findingLines(why));
  Words commands = nextCommands(report);
  for (size_t i = 0; i + 1 < commands.size(); ++i) commands[i] += " &&";
  if (result.data.may_change)
    section("Before you go on",
            {"The commands stop the project's containers. If those run elsewhere, set DOCKER_HOST.",
             "If the project has never run, you can omit the lines that start with `found=`."});
  if (!report.merged.known.empty())
    section("If the project has moved already",
            {"Deployed services keep their data, and their versions unless a tag has changed.",
             "Unless a service, a tag or a volume is new, `apply` does all that the commands below "
             "do."});
  section("To go back to Compose later, with its data as of the move", commandsToGoBack(report));
  section(fmt::format("To deploy {}on {}, run", result.refused.empty() ? "" : "the other services ",
                      report.host.name),
          commands);
  return text;
}

Json importJson(const ImportReport& report) {
  Json versions = Json::object();
  Json refused = Json::object();
  for (const auto& [name, service] : report.conversion.services)
    versions[service.cluster_name] = service.release.version;
  for (const auto& [name, why] : report.conversion.refused) refused[name] = problemsJson(why);
  return {{"format", 1},
          {"dry_run", report.dry_run},
          {"written", report.written},
          {"changes", report.merged.changes},
          {"differences", report.merged.differences},
          {"services", versions},
          {"refused", refused},
          {"ignored", problemsJson(report.ignored)},
          {"notes", problemsJson(report.conversion.notes.sorted())},
          {"data", dataLines(report.conversion.data)},
          {"way_back", commandsToGoBack(report)},
          {"commands", nextCommands(report)}};
}

}  // namespace cctl::cli
