#include "ops/data/file_survey.h"

#include "model/core/lasting_paths.h"
#include "ops/data/data_copy.h"

namespace cctl::ops {

protocol::DataInfo FileSurvey::inspect(const Placed& where,
                                       const protocol::DataInfoRequest& request) {
  if (!operation_.inventory().hosts.contains(where.host)) return {};
  operation_.fleet.begin({where.host}, Need::kShim);
  // A host without a shim has no instances, and a dry run starts no shim.
  if (const auto host = operation_.fleet.await(where.host);
      host ? (*host)->asleep : host.error().code == Code::kNotFound)
    return {};
  Result<protocol::DataInfo> found = inspectData(operation_, where.host, request);
  if (found) return std::move(*found);
  failures_.emplace(where, found.error());
  return {};
}

std::string FileSurvey::nameFiles(const Placement& instances,
                                  const std::vector<std::string>& paths) {
  if (paths.empty()) return "";
  std::vector<std::string> texts;
  for (const Placed& one : instances) {
    const protocol::DataInfo found =
        inspect(one, {.instance = operation_.ref(one.instance), .lasting = paths});
    if (!found.lasting_files.empty())
      texts.push_back(fmt::format("{} on {}", fmt::join(found.lasting_files, ", "), one.host));
  }
  return fmt::format("{}", fmt::join(texts, ", and "));
}

std::string FileSurvey::nameFilesAtRisk(const Placed& where, const std::vector<std::string>& paths,
                                        const std::vector<std::string>& skipped) {
  if (paths.empty()) return "";
  const protocol::DataInfo found = inspect(where, {.instance = operation_.ref(where.instance),
                                                   .lasting = paths,
                                                   .skipped = skipped,
                                                   .ignores_debris = true});
  if (found.lasting_files.empty()) return "";
  return fmt::format("{} on {}", fmt::join(found.lasting_files, ", "), where.host);
}

}  // namespace cctl::ops
