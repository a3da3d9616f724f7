#include "cli/commands/log_files.h"

#include <algorithm>
#include <atomic>
#include <mutex>
#include <nlohmann/json.hpp>
#include <set>

#include "base/split.h"
#include "cli/terminal/escape.h"
#include "cli/terminal/output.h"
#include "model/core/host_paths.h"
#include "ops/core/probe.h"
#include "ops/core/render.h"
#include "ops/queries/inspect.h"
#include "transport/fan_out.h"

namespace cctl::cli {
namespace {

void printLinesOfFile(Context& context, const Placed& placed, const std::string& prefix,
                      const std::string& file, std::string_view lines) {
  std::vector<std::string_view> split = splitAt(lines, "\n");
  split.pop_back();
  std::string text;
  for (std::string_view line : split) {
    if (line.ends_with('\r')) line.remove_suffix(1);
    if (context.json())
      context.printJsonLine({{"format", 1},
                             {"instance", placed.instance.text()},
                             {"host", placed.host.str()},
                             {"file", file},
                             {"time", nullptr},
                             {"stream", nullptr},
                             {"text", line}});
    else
      text += fmt::format("{}{}\n", prefix, printable(line));
  }
  if (!text.empty()) context.print(text);
}

std::string placeOfLogFiles(ops::Operation& operation, const Placement& instances) {
  for (const auto& [id, name] : instances)
    if (const auto host = operation.fleet.await(name))
      return fmt::format("in {} on {}{}", paths::logDir((*host)->root, id.service.str(), id.index),
                         name,
                         instances.size() > 1 ? ", and likewise for the other instances" : "");
  return "there";
}

}  // namespace

Result<void> checkLogFilePattern(const std::string& pattern) {
  if (!pattern.empty() && !pattern.starts_with('/') &&
      std::ranges::count(splitAt(pattern, "/"), std::string_view("..")) == 0)
    return {};
  return fail(Code::kUsage, "--file takes a pattern inside the log directory, such as '*.log'");
}

Result<std::vector<Result<protocol::Empty>>> printLogFiles(
    Context& context, const ops::LogSources& sources, const protocol::LogFilesRequest& request) {
  CCTL_TRY(ops::Operation * operation, context.operation());
  Placement placed = sources.current;
  placed.append_range(sources.former);
  const bool names_file = request.pattern.find_first_of("*?[") != std::string::npos;
  std::mutex printing;
  std::atomic<bool> has_match = false;
  ssh::FanOutOptions fan_out;
  fan_out.forks = request.follow ? placed.size() : operation->fleet.forks();
  auto results = ssh::forEachHost<protocol::Empty>(
      placed.size(), fan_out, [&](size_t i) -> Result<protocol::Empty> {
        const Placed& one = placed[i];
        const bool is_former = i >= sources.current.size();
        protocol::LogFilesRequest own = request;
        own.instance = operation->ref(one.instance);
        own.follow = request.follow && !is_former;
        const std::string prefix = is_former ? fmt::format("{}@{}: ", one.instance, one.host)
                                   : sources.current.size() > 1 ? one.instance.text() + ": "
                                                                : "";
        const auto on_part = [&](const protocol::LogFilePart& part, std::string_view lines) {
          const std::lock_guard lock(printing);
          const std::string file = part.file.empty() ? "" : printableLine(part.file) + ": ";
          if (part.inode != 0) has_match = true;
          if (!part.problem.empty())
            context.progress().warning(one.instance.text(), file + part.problem);
          printLinesOfFile(context, one, names_file ? prefix + file : prefix, part.file, lines);
          if (request.follow && isResultLost()) context.cancel().cancel();
        };
        CCTL_CHECK(ops::streamLogFiles(operation->fleet, one.host, own, on_part));
        return protocol::Empty{};
      });
  if (has_match || !std::ranges::all_of(results, [](const auto& one) { return one.has_value(); }))
    return results;
  const std::string names = namesOfLogFiles(*operation, placed);
  return fail(
      Code::kNotFound,
      "no readable file in the log directory matches {}; {}\n--file looks only {}. A relative "
      "path such as logs/ is below the working directory instead; give the program "
      "{{{{log_dir}}}} in `run`, `env` or a config file",
      printableLine(request.pattern), names.empty() ? "it has no files" : "it has " + names,
      placeOfLogFiles(*operation, placed));
}

std::string namesOfLogFiles(ops::Operation& operation, const Placement& instances) {
  constexpr size_t kMostNames = 8;
  std::mutex mutex;
  std::set<std::string> names;
  ssh::FanOutOptions fan_out;
  fan_out.forks = operation.fleet.forks();
  // The names are only advice, and the caller reports the hosts that do not answer.
  (void)ssh::forEachHost<protocol::Empty>(
      instances.size(), fan_out, [&](size_t i) -> Result<protocol::Empty> {
        CCTL_CHECK(ops::streamLogFiles(operation.fleet, instances[i].host,
                                       {.instance = operation.ref(instances[i].instance)},
                                       [&](const protocol::LogFilePart& part, std::string_view) {
                                         const std::lock_guard lock(mutex);
                                         names.insert(printableLine(part.file));
                                       }));
        return protocol::Empty{};
      });
  std::vector<std::string> shown(names.begin(), names.end());
  shown.resize(std::min(shown.size(), kMostNames));
  return fmt::format(
      "{}{}", fmt::join(shown, ", "),
      names.size() > kMostNames ? fmt::format(" and {} more", names.size() - kMostNames) : "");
}

}  // namespace cctl::cli
