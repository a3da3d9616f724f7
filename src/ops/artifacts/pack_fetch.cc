#include "ops/artifacts/pack_fetch.h"

#include <fcntl.h>

#include <utility>

#include "base/digest.h"
#include "base/file.h"
#include "model/core/host_paths.h"
#include "ops/artifacts/push.h"
#include "ops/artifacts/specs.h"
#include "ops/artifacts/upload.h"

namespace cctl::ops {
namespace {

// A RelayedPack with only the release.
Result<RelayedPack> fetchListOf(Operation& operation, HostConnection& host,
                                const std::string& service_name, const std::string& version_name) {
  CCTL_TRY(const ServiceName service, parseServiceName(service_name));
  CCTL_TRY(const Version version, parseVersion(version_name));
  CCTL_TRY(auto contents, showRelease(host, service, version, operation.cancel));
  RelayedPack listed{{}, std::move(contents.programs)};
  listed.release.service = service;
  listed.release.version = version;
  listed.release.files = fileEntriesOf(contents.files);
  listed.release.digest = std::move(contents.digest);
  listed.release.private_paths = std::move(contents.private_paths);
  return listed;
}

Result<Pack> downloadKeptPack(Operation& operation, HostConnection& host,
                              const protocol::ReleaseCopy& copy, const std::string& path) {
  CCTL_TRY(Fd file, openFile(path, O_RDWR | O_CREAT | O_EXCL, 0600));
  uint64_t received = 0;
  Sha256 sha256;
  const auto on_data = [&](const protocol::Frame& frame, ShimClient::Upload&) -> Result<void> {
    received += frame.payload.size();
    if (received > copy.pack->size) return fail(Code::kCorrupt, "the kept pack is too long");
    sha256.update(frame.payload);
    return writeAll(file.get(), frame.payload);
  };
  CCTL_CHECK(
      host.shim->call<protocol::Empty>(protocol::PackReadRequest{copy.from_service, copy.pack->id},
                                       transferDeadline(), operation.cancel, on_data));
  return Pack{std::move(file), path, received, copy.pack->id, sha256.hex()};
}

}  // namespace

Result<RelayedPack> fetchRelayedPack(Operation& operation, HostConnection& host,
                                     const protocol::ReleaseCopy& copy,
                                     const std::string& directory) {
  CCTL_TRY(Pack pack, downloadKeptPack(operation, host, copy, paths::join(directory, "pack")));
  CCTL_TRY(RelayedPack relayed, fetchListOf(operation, host, copy.from_service, copy.version));
  if (relayed.release.digest != copy.digest)
    return fail(Code::kRefused, "{} has other content under this version", host.name);
  relayed.pack = std::move(pack);
  if (copy.pack->base_version.empty()) return relayed;
  CCTL_TRY(const RelayedPack base,
           fetchListOf(operation, host, copy.from_service, copy.pack->base_version));
  relayed.base = compareWithBase(relayed.release, base.release);
  return relayed;
}

}  // namespace cctl::ops
