// What `import` prints: its findings, and the commands to run next.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "base/json.h"
#include "cli/import/former_holders.h"
#include "cli/import/merge_import.h"
#include "model/compose/convert.h"
#include "model/config/inventory.h"

namespace cctl::cli {

struct ImportReport {
  compose::Conversion conversion;
  MergedImport merged;
  FormerHolders former_holders;
  std::vector<Problem> ignored;
  std::vector<std::string> written;
  std::set<std::string> stored;       // the services whose image is in the release store
  std::set<std::string> doubtful;     // those whose version is there, but may be another project's
  std::set<int> taken_ports;          // that another service has on the host
  bool has_neighbors = false;         // the inventory has other services
  std::vector<std::string> own_dirs;  // the inventory and the release store, absolute
  std::string working_dir;
  std::string project_dir;
  std::string inventory;
  std::string project;
  Host host;
  bool dry_run = false;
};

std::string importText(const ImportReport& report);
Json importJson(const ImportReport& report);

}  // namespace cctl::cli
