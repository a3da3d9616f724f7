#include "cli/format/file_problems.h"

#include <nlohmann/json.hpp>

namespace cctl::cli {

Json problemsJson(const std::vector<Problem>& problems) {
  Json list = Json::array();
  for (const Problem& problem : problems)
    list.push_back({{"file", problem.where.file},
                    {"line", problem.where.line},
                    {"column", problem.where.column},
                    {"message", problem.message},
                    {"hint", problem.hint}});
  return list;
}

}  // namespace cctl::cli
