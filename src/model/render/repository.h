// Renders `backups` for an instance. None of it reaches the instance's own files or environment.
#pragma once

#include "model/config/manifest.h"
#include "model/core/repository.h"

namespace cctl {

std::vector<TemplateText> repositoryTexts(const RepositorySettings& settings);

// The instance, or kWholeReplicaSet.
InstanceId repositoryOwner(const Manifest& manifest, const InstanceId& id);
std::string repositoryPath(const InstanceId& owner);  // "db/0", "db/primary"

// CLUSTER and the owner's path, below the configured location.
[[nodiscard]] Result<Repository> renderRepository(const RepositorySettings& settings,
                                                  const std::string& cluster, const InstanceId& id,
                                                  const SecretValues& secrets);

}  // namespace cctl
