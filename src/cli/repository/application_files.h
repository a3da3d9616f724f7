// The files that `init` writes for an application: a new inventory, or more manifests.
#pragma once

#include <string>
#include <vector>

#include "cli/repository/application_draft.h"
#include "model/config/inventory.h"
#include "model/parse/init_files.h"

namespace cctl::cli {

// The value of --host, which is [USER@]ADDRESS.
struct InitHost {
  std::string address{};
  std::string name{};
  std::string settings{};  // its entry in `hosts`, in YAML
};
[[nodiscard]] Result<InitHost> parseInitHost(const std::string& text);

struct ApplicationFiles {
  std::vector<InitFile> files{};
  std::vector<std::string> notes{};
};

// For these, `dir` is the application's directory, and the result is a valid inventory.
// The paths are relative to `dir`.
[[nodiscard]] Result<ApplicationFiles> filesOfNewInventory(const std::string& dir,
                                                           const ApplicationDraft& draft,
                                                           const InitHost& host);
// The paths are relative to the inventory. The default host is the first one of the ingress.
[[nodiscard]] Result<ApplicationFiles> filesToJoin(const Inventory& inventory,
                                                   const std::string& dir,
                                                   const ApplicationDraft& draft,
                                                   const std::optional<InitHost>& host);
// Only the services of --with, on the host of an application that the inventory has.
[[nodiscard]] Result<ApplicationFiles> filesToExtend(const Inventory& inventory,
                                                     const ApplicationDraft& draft);

}  // namespace cctl::cli
