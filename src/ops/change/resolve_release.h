// Finds the release of a version, for every command that deploys one.
#pragma once

#include "ops/artifacts/release_source.h"
#include "ops/change/wanted.h"

namespace cctl::ops {

struct ReleaseSources {
  using Add = std::function<Result<ReleaseSource>(const ServiceName& application, const Version&)>;
  Add given{};  // the operator has named a source, or a client has offered an upload
  Add image{};  // fetches the tag of the manifest's repository; a master has none
  bool hosts_add_signatures =
      true;  // false: a local copy that is not signed off is refused at once
};

// In this order: the given source, the local store, the hosts, and the image's registry. `name` is
// a service, a process or an application. A dry run adds nothing to the store.
[[nodiscard]] Result<ReleaseSource> resolveRelease(Operation& operation, const ServiceName& name,
                                                   const Version& version,
                                                   const ReleaseSources& sources, bool dry_run,
                                                   FetchFiles fetch = FetchFiles::kNow);

[[nodiscard]] Result<void> setRelease(const ReleaseSource& release, WantedService& wanted);
// For a version that has been deployed before. It does nothing if `wanted` has its release.
[[nodiscard]] Result<void> resolveDeployedRelease(Operation& operation, WantedService& wanted);

}  // namespace cctl::ops
