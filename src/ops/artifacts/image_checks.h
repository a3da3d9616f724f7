// What a service with `image` needs of its release, and of a token that uploads it.
#pragma once

#include <set>
#include <string>

#include "base/result.h"
#include "model/config/manifest.h"
#include "model/core/release_info.h"

namespace cctl::ops {

struct ReleaseSource;

// kBadInput if only one of the two is about an image.
[[nodiscard]] Result<void> checkReleaseKind(const Manifest& manifest, const ReleaseInfo& release);

// See checkImageUse(). If the release's files are not here, only the hosts check it.
[[nodiscard]] Result<void> checkImageConfig(const Manifest& manifest, const ReleaseSource& release);

// A program such as sudo that the container's user cannot use without `setuid: true`; empty if
// there is none, or if the release's files are not here.
std::string programNeedingSetuid(const Manifest& manifest, const ReleaseSource& release);

// Why an uploaded image could control its hosts, apart from capabilities; empty if it could not.
// `shim_users` has the IDs that control a shim.
std::string containerPrivilege(const Manifest& manifest, const std::set<std::string>& shim_users);

}  // namespace cctl::ops
