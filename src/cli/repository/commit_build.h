// Makes a release of the current commit, as a manifest's `build` says.
#pragma once

#include "cli/command.h"
#include "cli/repository/work_tree.h"
#include "release/release_store.h"

namespace cctl::cli {

struct CommitBuild {
  ServiceName application;
  Version version;
  BuildSettings settings;
  WorkTree tree;
  release::ReleaseStore store;
  ops::ProcfileUse procfile;

  bool isStored() const;
};

// Null unless the inventory has the service or application, with `build`.
const BuildSettings* buildSettingsOf(const Inventory& inventory, const ServiceName& name);
// Whether a bare `deploy` has named the version, so that the next commit gets another.
bool isVersionOfCommit(const Version& version);

// Changes nothing. kRefused if a tracked file has changed.
[[nodiscard]] Result<CommitBuild> planBuild(Context& context, const ServiceName& name);
// Adds the release to the store.
[[nodiscard]] Result<void> runBuild(Context& context, const CommitBuild& build);

Run defineReleaseBuild(CLI::App& app);

// Whether `version` is that of a commit, built with other settings than the manifest has now. False
// without a checkout of its repository.
bool hasOtherBuildSettings(const Inventory& inventory, const ServiceName& name,
                           const Version& version, const CancelToken& cancel);

}  // namespace cctl::cli
