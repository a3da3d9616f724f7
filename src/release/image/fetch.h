// Copies an image to a local directory with skopeo, which knows registries, their logins and the
// archive formats.
#pragma once

#include <string>

#include "base/cancel.h"
#include "base/result.h"
#include "model/core/image_config.h"
#include "model/core/image_layout.h"

namespace cctl::release {

struct ImageOptions {
  ImageArchitecture architecture = kOwnArchitecture;
  uint64_t max_size = 0;  // of the files of all layers, in bytes
  const CancelToken* cancel = nullptr;
  std::string version{};  // chooses among the tags of an archive
};

// Fails once the command is interrupted, or an archive has grown to more than the limit.
[[nodiscard]] Result<void> checkArchiveProgress(uint64_t size, const ImageOptions& options);

struct ImageCopy {
  std::string dir;     // in skopeo's format "dir"
  std::string digest;  // see ImageProvenance
};

// `source` is "-" for the standard input, "oci:DIR[:TAG]", an archive, or a name in a registry. The
// copy is below `scratch`.
[[nodiscard]] Result<ImageCopy> fetchImage(const std::string& source, const std::string& scratch,
                                           const ImageOptions& options);

// Reads only the config of an image in a registry. Thread-safe.
[[nodiscard]] Result<ImageConfig> fetchImageConfig(const std::string& name,
                                                   const CancelToken& cancel);

}  // namespace cctl::release
