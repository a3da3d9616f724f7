// `deploy` through a master: uploads the release if this machine has it, and then runs the command.
#pragma once

#include "cli/commands/release_add.h"
#include "cli/remote/master_client.h"
#include "ops/state/commits.h"

namespace cctl::cli {

// Empty if the cluster lacks the version.
[[nodiscard]] Result<std::string> digestInCluster(Context& context, MasterClient& masters,
                                                  const ServiceName& name, const Version& version);

// The source of the deployed version, if the master knows it.
std::optional<ops::GitCommit> runningCommitInCluster(Context& context, MasterClient& masters,
                                                     const ServiceName& name);

// Adds the checkout's settings to the call, if the token deploys them.
[[nodiscard]] Result<void> addJobSettings(Context& context, Remote& remote,
                                          const ServiceName& name);

// Sets `has_lost_upload` if the master accepted the upload at first, but did not store it, as when
// two uploads collide.
[[nodiscard]] Result<int> deployThroughMaster(Context& context, Remote& remote, SourceOptions from,
                                              bool* has_lost_upload = nullptr,
                                              const ops::ProcfileUse& procfile = {});

// `release push`: uploads a stored release, or only its new signatures.
[[nodiscard]] Result<int> pushThroughMaster(Context& context, Remote& remote);

}  // namespace cctl::cli
