// What the last import of a project has produced. The next one tells edits from changes of the
// Compose file by it.
#pragma once

#include <map>
#include <string>

#include "base/result.h"

namespace cctl::cli {

struct ImportRecord {
  int format = 1;
  std::string host{};                             // empty: there is no record
  std::map<std::string, std::string> files{};     // manifests and templates, by path
  std::map<std::string, std::string> secrets{};   // SHA-256 by name
  std::map<std::string, std::string> versions{};  // by service
  std::map<std::string, std::string> replaced{};  // the version that Compose had before that one
  std::map<std::string, std::string> reverted{};  // the imported version that git has since undone
};

// In the inventory. It is private, because a weak password can be guessed from its digest.
std::string importRecordPath(const std::string& project);
// The shared record counts where the two differ.
[[nodiscard]] Result<ImportRecord> readImportRecord(const std::string& dir,
                                                    const std::string& project);
std::string importRecordText(const ImportRecord& record);

// Its counterpart for git, which follows the manifests through a pull or a revert. It has no
// secrets, and only a digest of each file.
std::string sharedRecordPath(const std::string& project);
std::string sharedRecordText(ImportRecord record);

}  // namespace cctl::cli
