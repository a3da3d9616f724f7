// Merges the secrets of an import into the values.yaml of an earlier one. Pure.
#pragma once

#include <vector>

#include "cli/import/import_record.h"

namespace cctl::cli {

struct MergedSecrets {
  std::string text;
  std::map<std::string, std::string> names;    // in `text`, by those of the import
  std::map<std::string, std::string> digests;  // for the next record
  std::vector<std::string> replaced;           // Compose has changed them, and nobody else has
  std::vector<std::string> kept;               // although Compose has another value
};

// No secret is removed. kBadInput if `present` is invalid.
// A secret to which the text of `other_files` refers never gets another value.
[[nodiscard]] Result<MergedSecrets> mergeSecrets(const std::string& present,
                                                 const std::string& imported,
                                                 const ImportRecord& last,
                                                 std::string_view other_files);

// Makes a manifest or a template of the import refer to the merged secrets.
std::string withSecretNames(std::string text, const MergedSecrets& secrets);

}  // namespace cctl::cli
