#include "ops/artifacts/image_checks.h"

#include <sys/stat.h>

#include <algorithm>

#include "base/file.h"
#include "model/core/image_config.h"
#include "model/core/image_layout.h"
#include "model/core/utf8.h"
#include "ops/artifacts/push.h"

namespace cctl::ops {
namespace {

Result<Fd> openImagePart(const ReleaseSource& release, std::string_view path) {
  const auto file = std::ranges::find(release.info.files, path, &FileEntry::path);
  if (file == release.info.files.end()) return fail(Code::kNotFound, "the image has no {}", path);
  return release.open(*file);
}

Result<ImageConfig> readImageConfigFrom(const Fd& file) {
  return readAll(file.get(), kMaxImageConfig).and_then(parseImageConfig);
}

// Nearly every image has a set-user-ID su, passwd and mount that nothing calls.
bool isSudoLike(std::string_view path) {
  return path.ends_with("bin/sudo") || path.ends_with("bin/doas");
}

}  // namespace

Result<void> checkReleaseKind(const Manifest& manifest, const ReleaseInfo& release) {
  const bool is_image = imageArchitectureOf(release.files) != nullptr;
  if (is_image == manifest.container.has_value()) return {};
  return fail(Code::kBadInput, "{} {} is {}", release.service, release.version,
              is_image ? "an image; add `image: true` to the manifest"
                       : "not an image, but the manifest has `image`; add a version with --image");
}

Result<void> checkImageConfig(const Manifest& manifest, const ReleaseSource& release) {
  const ImageArchitecture* architecture = imageArchitectureOf(release.info.files);
  if (!manifest.container || architecture == nullptr) return {};
  const auto file = openImagePart(release, architecture->config);
  if (!file) return {};
  CCTL_TRY(const ImageConfig image, readImageConfigFrom(*file));
  return checkImageUse(image, *manifest.container, !manifest.run.empty())
      .transform_error([&](const Error& error) { return error.context(manifest.service.str()); });
}

std::string programNeedingSetuid(const Manifest& manifest, const ReleaseSource& release) {
  const ImageArchitecture* architecture = imageArchitectureOf(release.info.files);
  if (!manifest.container || manifest.container->setuid || architecture == nullptr ||
      std::ranges::none_of(release.info.files, isSudoLike, &FileEntry::path))
    return "";
  const auto image = openImagePart(release, architecture->config).and_then(readImageConfigFrom);
  if (!image) return "";
  const std::string& account = manifest.user.empty() ? image->user : manifest.user;
  const std::string user = account.substr(0, account.find(':'));
  if (user.empty() || user == "root" || user == "0") return "";
  const auto entries =
      openImagePart(release, kImageTable)
          .and_then([](const Fd& file) { return readAll(file.get(), kMaxImageTable); })
          .and_then(parseImageTable);
  if (entries)
    for (const ImageEntry& entry : *entries)
      if (entry.kind == ImageEntry::Kind::kFile && (entry.mode & S_ISUID) != 0 &&
          isSudoLike(entry.path))
        return fmt::format("/{}", printable(entry.path));
  return "";
}

std::string containerPrivilege(const Manifest& manifest, const std::set<std::string>& shim_users) {
  if (manifest.container->host_network) return "has `network: host`";
  if (!manifest.container->mounts.empty()) return "has `mounts`";
  if (manifest.container->setuid) return "has `setuid: true`";
  const std::string user = containerUser(manifest.user, manifest.service.str());
  const auto uid = parseAccountId(user.substr(0, user.find(':')));
  if (!uid) return "lets its image choose the user ID, because `user` is neither auto nor a number";
  if (*uid == 0) return "runs as root";
  if (!shim_users.contains(std::to_string(*uid))) return "";
  return fmt::format("runs as {}, who controls the shim", *uid);
}

}  // namespace cctl::ops
