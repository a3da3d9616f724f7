// Copies files of an installed release from one host into a local directory.
#pragma once

#include <string>
#include <vector>

#include "ops/core/operation.h"
#include "protocol/releases.h"

namespace cctl::ops {

// The caller must have checked the paths in `files`.
struct ReleaseDownload {
  ServiceName service;
  Version version;
  std::vector<protocol::ReleaseFile> files;
  std::string directory;  // its content is replaced
};

// Takes one request for each file. kCorrupt if a file does not have its checksum.
[[nodiscard]] Result<void> downloadEachFile(Operation& operation, HostConnection& host,
                                            const ReleaseDownload& download);

// The same in one request, if the shim supports it. `files` must be the host's whole list.
[[nodiscard]] Result<void> downloadWholeRelease(Operation& operation, HostConnection& host,
                                                const ReleaseDownload& download);

}  // namespace cctl::ops
