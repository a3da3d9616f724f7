#include "ops/artifacts/image_checks.h"

#include <algorithm>

#include "base/file.h"
#include "model/core/image_config.h"
#include "model/core/image_layout.h"
#include "ops/artifacts/push.h"

namespace cctl::ops {

Result<void> checkReleaseKind(const Manifest& manifest, const ReleaseInfo& release) {
  const bool is_image = imageArchitectureOf(release.files) != nullptr;
  if (is_image == manifest.container.has_value()) return {};
  return fail(Code::kBadInput, "{} {} is {}", release.service, release.version,
              is_image ? "an image; add `image: true` to the manifest"
                       : "not an image, but the manifest has `image`; add a version with --image");
}

Result<void> checkImageConfig(const Manifest& manifest, const ReleaseSource& release) {
  const std::vector<FileEntry>& files = release.info.files;
  const ImageArchitecture* architecture = imageArchitectureOf(files);
  if (!manifest.container || architecture == nullptr) return {};
  const auto file = release.open(*std::ranges::find(files, architecture->config, &FileEntry::path));
  if (!file) return {};
  CCTL_TRY(const ImageConfig image,
           readAll(file->get(), kMaxImageConfig).and_then(parseImageConfig));
  return checkImageUse(image, *manifest.container, !manifest.run.empty())
      .map_error([&](const Error& error) { return error.context(manifest.service.str()); });
}

std::string containerPrivilege(const Manifest& manifest, const std::set<std::string>& shim_users) {
  if (manifest.container->host_network) return "has `network: host`";
  if (!manifest.container->mounts.empty()) return "has `mounts`";
  const std::string user = containerUser(manifest.user, manifest.service.str());
  const auto uid = parseAccountId(user.substr(0, user.find(':')));
  if (!uid) return "lets its image choose the user ID, because `user` is neither auto nor a number";
  if (*uid == 0) return "runs as root";
  if (!shim_users.contains(std::to_string(*uid))) return "";
  return fmt::format("runs as {}, who controls the shim", *uid);
}

}  // namespace cctl::ops
