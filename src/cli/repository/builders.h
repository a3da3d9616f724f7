// Runs the user's build command, or docker, podman or buildah.
#pragma once

#include <string>
#include <vector>

#include "base/cancel.h"
#include "model/config/manifest.h"

namespace cctl::cli {

struct BuildShell {
  std::string directory;
  std::vector<std::string> variables;  // NAME=VALUE
  const CancelToken& cancel;

  // The output goes to standard error. kBadInput, which names `what`, if the command fails.
  [[nodiscard]] Result<void> run(const std::string& what,
                                 const std::vector<std::string>& command) const;
};

// Writes the image to `archive`, as `docker save` does.
[[nodiscard]] Result<void> buildImage(const BuildShell& shell, const ServiceName& service,
                                      const BuildSettings& settings, const std::string& archive);

}  // namespace cctl::cli
