// What `import` prints: its findings, and the commands to run next.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "base/json.h"
#include "model/compose/convert.h"
#include "model/config/inventory.h"

namespace cctl::cli {

struct ImportReport {
  compose::Conversion conversion;
  std::vector<Problem> ignored;
  std::vector<std::string> written;
  std::set<std::string> stored;  // the services whose image is in the release store
  std::string inventory;
  std::string project;
  Host host;
  bool dry_run = false;
};

std::string importText(const ImportReport& report);
Json importJson(const ImportReport& report);

}  // namespace cctl::cli
