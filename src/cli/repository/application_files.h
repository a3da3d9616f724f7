// The inventory that `init` writes for an application. It guesses no language, secret or database.
#pragma once

#include <string>
#include <vector>

#include "model/parse/file_source.h"
#include "model/parse/init_files.h"

namespace cctl::cli {

struct ApplicationOptions {
  std::string name{};
  std::string domain{};
  std::string build{};
  std::string run{};
  int port = 0;
  bool accept_terms = false;

  bool operator==(const ApplicationOptions&) const = default;
};

struct ApplicationFiles {
  std::vector<InitFile> files{};
  std::vector<std::string> notes{};
};

// Reads the Dockerfile or the Procfile in `dir`. The result is a valid inventory.
[[nodiscard]] Result<ApplicationFiles> applicationFiles(const FileSource& source,
                                                        const std::string& dir,
                                                        const std::string& host,
                                                        const ApplicationOptions& options);

}  // namespace cctl::cli
