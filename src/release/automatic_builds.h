// The builds that a bare `deploy` has made. They are the only releases that `keep_releases` removes
// from a local store. Each has the empty file STORE/SERVICE/VERSION/automatic.
#pragma once

#include <set>
#include <string>

#include "release/release_store.h"

namespace cctl::release {

[[nodiscard]] Result<void> markAutomatic(const ReleaseStore& store, const ServiceName& service,
                                         const Version& version);

[[nodiscard]] Result<void> unmarkAutomatic(const ReleaseStore& store, const ServiceName& service,
                                           const Version& version);

// Records that `cluster` now uses only the `used` versions. Then it removes the automatic builds
// that no cluster uses and nobody has signed, except the `keep` newest.
[[nodiscard]] Result<void> trimStore(const ReleaseStore& store, const std::string& cluster,
                                     const ServiceName& service, const std::set<std::string>& used,
                                     size_t keep);

}  // namespace cctl::release
