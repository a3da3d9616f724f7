// Where a stored image came from. It is no part of the release's digest, and stays in this store.
#pragma once

#include <optional>
#include <string>

#include "release/release_store.h"

namespace cctl::release {

struct ImageProvenance {
  std::string name;    // as --image had it
  std::string digest;  // of the manifest; for the output of `docker save`, of the config
};

std::optional<ImageProvenance> readProvenance(const ReleaseStore& store,
                                              const ReleaseInfo& release);
// The first one stays.
[[nodiscard]] Result<void> writeProvenance(const ReleaseStore& store, const ReleaseInfo& release,
                                           const ImageProvenance& provenance);

}  // namespace cctl::release
