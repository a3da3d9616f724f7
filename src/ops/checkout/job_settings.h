// The settings that a CI job sends with its deploy, and their merge into a master's inventory.
// Pure.
#pragma once

#include "model/config/job_keys.h"
#include "model/config/pinned_inputs.h"
#include "ops/state/commits.h"

namespace cctl::ops {

inline constexpr size_t kLargestJobSettings = 1U << 20U;  // as JSON

struct JobSettings {
  std::string cluster{};  // that the job's inventory describes
  ServiceFiles files{};
  std::map<std::string, std::string>
      variables{};                    // a digest of each one of cluster.yaml that it uses
  std::optional<GitCommit> commit{};  // of the job's inventory
};

// Parses a manifest from a client, which errors call `name`. It limits the size, the depth and the
// number of values.
[[nodiscard]] Result<Node> parseSentManifest(const std::string& text, const std::string& name);

JobSettings jobSettingsOf(const Inventory& inventory, const ServiceName& application);

// Both fail with kBadInput if the settings are too large.
[[nodiscard]] Result<std::string> encodeJobSettings(const JobSettings& settings);
[[nodiscard]] Result<JobSettings> decodeJobSettings(const std::string& text);

// Checks that a CI job may send settings for this application. kRefused if it may not choose the
// application's code either.
[[nodiscard]] Result<void> checkTakesSettings(const Inventory& inventory,
                                              const ServiceName& application);

// Settings that a master has accepted for a rollout.
struct AdmittedSettings {
  ServiceName application{};
  JobSettings job{};
  Grants grants{};

  void limitGrant(const ServiceName& process, const ValueNames& most) {
    std::erase_if(grants[process], [&](const std::string& name) { return !most.contains(name); });
  }
};

// The inventory as the application sees it with the job's settings. kStalePlan if those use a
// secret or a variable beyond their grants, and kBadInput if they are invalid.
[[nodiscard]] Result<Inventory> withJobSettings(const Inventory& inventory,
                                                const AdmittedSettings& settings);

}  // namespace cctl::ops
