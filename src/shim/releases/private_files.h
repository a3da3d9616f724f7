// The files of an installed release that other services must not read; see
// model/core/private_paths.h. They belong to the shim's user and to the service's group.
#pragma once

#include <sys/types.h>

#include <string>
#include <vector>

#include "protocol/generation_spec.h"
#include "shim/releases/store.h"

namespace cctl::shim {

inline mode_t installedMode(const protocol::ReleaseFile& file, bool is_private) {
  return (file.executable ? 0555U : 0444U) & (is_private ? 0770U : 0777U);
}

// Gives them to the group of this generation's user. Those of a release that was installed by
// 0.11.0 or older become private now. A release that was closed is opened again.
[[nodiscard]] Result<void> grantPrivateFiles(const Store& store,
                                             const protocol::GenerationSpec& spec);

// Whether other users can enter the release's directory.
bool isOpenRelease(const Store& store, const ReleaseManifest& release);
[[nodiscard]] Result<void> closeRelease(const Store& store, const ReleaseManifest& release);

// The files of an unmarked release that have a private key, and that every user can read. It
// blocks, so it reads only a few files, whose names suggest a key.
std::vector<std::string> findReadableKeys(const Store& store, const ReleaseManifest& release);

}  // namespace cctl::shim
