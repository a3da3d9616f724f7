#include "ops/change/image_user.h"

#include <algorithm>
#include <functional>
#include <string>
#include <string_view>

#include "base/file.h"
#include "base/split.h"
#include "model/core/container.h"
#include "model/core/image_config.h"
#include "model/core/image_layout.h"
#include "protocol/staging.h"

namespace cctl::ops {
namespace {

constexpr size_t kLargestReadImageFile = 4U << 20;

using ReadImageFile = std::function<Result<std::string>(const std::string& path)>;

ReadImageFile imageFilesOnHost(Operation& operation, const Placed& where, const Version& version) {
  return [&operation, where, version](const std::string& path) -> Result<std::string> {
    CCTL_TRY(const HostConnection* host, operation.fleet.await(where.host));
    std::string text;
    const auto on_data = [&](const protocol::Frame& frame, ShimClient::Upload&) -> Result<void> {
      if (frame.kind == protocol::FrameKind::kData && text.size() < kLargestReadImageFile)
        text += frame.payload;
      return {};
    };
    CCTL_CHECK(host->shim->call<protocol::Empty>(
        protocol::ReleaseReadRequest{where.instance.service.str(), version.str(), path},
        Deadline::in(kRequestTimeout), operation.cancel, on_data));
    return text;
  };
}

ReadImageFile imageFilesOfRelease(const ReleaseSource& release) {
  return [&release](const std::string& path) -> Result<std::string> {
    const auto file = std::ranges::find(release.info.files, path, &FileEntry::path);
    if (file == release.info.files.end() || !release.open)
      return fail(Code::kNotFound, "the image has no {}", path);
    CCTL_TRY(const Fd opened, release.open(*file));
    return readAll(opened.get(), kLargestReadImageFile);
  };
}

Result<std::string> configuredImageUser(const ReadImageFile& read) {
  for (const ImageArchitecture& one : kImageArchitectures) {
    const Result<std::string> text = read(std::string(one.config));
    if (!text || text->empty()) continue;
    CCTL_TRY(const ImageConfig config, parseImageConfig(*text));
    return config.user;
  }
  return fail(Code::kNotFound, "the image has no config");
}

// The user's ID, because two images can give one name different IDs. Without an entry, its name.
Result<std::string> userInImage(const ReadImageFile& read, const std::string& of_manifest) {
  CCTL_TRY(const std::string account,
           of_manifest.empty() ? configuredImageUser(read) : Result<std::string>(of_manifest));
  std::string name = account.substr(0, account.find(':'));
  if (name.empty() || name == "root") return "0";
  if (parseAccountId(name)) return name;
  const std::string passwd =
      read(imageContentPath({.kind = ImageEntry::Kind::kFile, .path = "etc/passwd"})).value_or("");
  for (const std::string_view line : splitAt(passwd, "\n")) {
    const size_t id = line.find(':', name.size() + 1);
    if (line.starts_with(name + ":") && id != std::string_view::npos)
      return std::string(line.substr(id + 1, line.find(':', id + 1) - id - 1));
  }
  return name;
}

}  // namespace

bool markOtherImageUsers(Operation& operation, const WantedService& wanted, Snapshot& snapshot) {
  const Manifest& manifest = wanted.manifest();
  if (!manifest.container || manifest.container->volumes.empty() || manifest.user == kAutoUser)
    return false;
  bool has_any = false;
  for (ObservedInstance& old : snapshot.compared) {
    if (!old.current || old.version == wanted.version || old.user != manifest.user) continue;
    const Placed where{old.id, old.host};
    const auto before = userInImage(imageFilesOnHost(operation, where, old.version), manifest.user);
    // A dry run has not pushed the new image. A release that is only on hosts has no local files.
    const auto after = userInImage(wanted.release && !wanted.release->on_hosts
                                       ? imageFilesOfRelease(*wanted.release)
                                       : imageFilesOnHost(operation, where, wanted.version),
                                   manifest.user);
    old.has_other_image_user = before && after && *before != *after;
    has_any |= old.has_other_image_user;
  }
  return has_any;
}

}  // namespace cctl::ops
