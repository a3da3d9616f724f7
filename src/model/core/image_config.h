// What an image says about how it runs, and how that combines with a manifest.
#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "model/core/container.h"

namespace cctl {

inline constexpr size_t kMaxImageConfig = 4U << 20;

// The options of HEALTHCHECK, with Docker's defaults.
struct ImageCheckPeriods {
  Millis interval{30'000};
  Millis timeout{30'000};
  Millis start_period{0};
  Millis start_interval{5'000};
  int retries = 3;

  // The longest that Docker takes to call a new container unhealthy, but at most a day.
  Millis startTimeout() const;
};

struct ImageConfig {
  std::vector<std::string> entrypoint;
  std::vector<std::string> command;
  std::map<std::string, std::string> env;
  std::string user;
  std::string workdir;  // absolute
  int stop_signal = 15;
  std::vector<std::string> volumes;  // absolute, without a trailing slash
  std::vector<std::string> health_check;
  ImageCheckPeriods check_periods;
  std::vector<std::string> exposed;  // such as "80/tcp"
};

// `text` is the member "config" of an OCI or Docker image configuration.
[[nodiscard]] Result<ImageConfig> parseImageConfig(std::string_view text);

// The entry point, followed by `run` or else by the image's command. As in Docker, another entry
// point does not get the image's command.
std::vector<std::string> containerCommand(const ImageConfig& image,
                                          const ContainerSettings& settings,
                                          const std::vector<std::string>& run);

// kBadInput if there is nothing to run, or if each restart would lose the data of a VOLUME.
[[nodiscard]] Result<void> checkImageUse(const ImageConfig& image,
                                         const ContainerSettings& settings, bool has_run);

}  // namespace cctl
