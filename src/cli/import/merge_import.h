// Decides what an import writes into an inventory that may have an earlier one. It only reads.
#pragma once

#include "cli/import/import_record.h"
#include "cli/import/new_files.h"
#include "model/compose/convert.h"

namespace cctl::cli {

struct MergedImport {
  NewFiles files;
  ImportRecord record;
  std::set<std::string> known;     // the services that were imported before, and so may be deployed
  std::set<std::string> upgraded;  // those of them whose tag has changed since
  std::set<std::string> keeping_storage;  // and those that keep a volume which Compose has replaced
  std::string changes;                    // a diff of the files that are replaced
  std::string differences;  // a diff from the files that keep edits to what Compose says
  std::vector<Problem> notes;
};

// kUsage if a file of something else is in the way.
[[nodiscard]] Result<MergedImport> mergeImport(const Inventory& inventory,
                                               const compose::Conversion& conversion,
                                               const ImportRecord& last);

}  // namespace cctl::cli
