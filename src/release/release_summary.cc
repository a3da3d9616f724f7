#include "release/release_summary.h"

#include <sys/stat.h>

#include <nlohmann/json.hpp>
#include <string_view>

#include "base/file.h"
#include "base/json.h"
#include "model/core/host_paths.h"
#include "release/release_json.h"

namespace cctl::release {
namespace {

constexpr int kSummaryFormat = 1;
constexpr std::string_view kSummaryFile = "summary.json";

// The sizes and times of the files that a summary stands for.
std::string stampOfLists(const std::string& directory) {
  std::string stamp;
  for (const std::string_view name : {kReleaseJsonFile, std::string_view(paths::kSumsFile)})
    if (struct stat status{}; ::stat(paths::join(directory, name).c_str(), &status) == 0)
      stamp +=
          fmt::format("{} {}.{};", status.st_size, status.st_mtim.tv_sec, status.st_mtim.tv_nsec);
  return stamp;
}

}  // namespace

ReleaseSummary summarize(const ReleaseInfo& release) {
  ReleaseSummary summary{release.service, release.version, release.digest, release.added,
                         release.files.size()};
  for (const FileEntry& file : release.files) summary.size += file.size;
  return summary;
}

Result<void> writeSummary(const std::string& directory, const ReleaseInfo& release) {
  const ReleaseSummary summary = summarize(release);
  const Json json = {{"format", kSummaryFormat},
                     {"service", summary.service.str()},
                     {"version", summary.version.str()},
                     {"digest", summary.digest},
                     {"added", formatTime(summary.added)},
                     {"files", summary.files},
                     {"size", summary.size},
                     {"stamp", stampOfLists(directory)}};
  return replaceFile(paths::join(directory, kSummaryFile), dumpJson(json) + "\n", 0444);
}

std::optional<ReleaseSummary> readSummary(const std::string& directory) {
  const Result<Json> json = parseJson(readFile(paths::join(directory, kSummaryFile)).value_or(""));
  try {
    if (!json || json->at("format") != kSummaryFormat ||
        json->at("stamp") != stampOfLists(directory))
      return std::nullopt;
    return ReleaseSummary{ServiceName(json->at("service").get<std::string>()),
                          Version(json->at("version").get<std::string>()),
                          json->at("digest").get<std::string>(),
                          parseTime(json->at("added").get<std::string>()).value_or(WallTime()),
                          json->at("files").get<uint64_t>(),
                          json->at("size").get<uint64_t>()};
  } catch (const Json::exception&) {
    return std::nullopt;
  }
}

}  // namespace cctl::release
