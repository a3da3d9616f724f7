// Copies an image into the cache of layers with skopeo, which knows registries, their logins and
// the archive formats.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "base/cancel.h"
#include "base/result.h"
#include "model/core/image_config.h"
#include "model/core/image_layout.h"
#include "release/image/layer_cache.h"

namespace cctl::release {

struct ImageOptions {
  ImageArchitecture architecture = kOwnArchitecture;
  uint64_t max_size = 0;  // of the files of all layers, in bytes
  const CancelToken* cancel = nullptr;
  std::string version{};  // chooses among the tags of an archive
  std::function<void(const std::string&)> on_warning{};
};

// Fails once the command is interrupted, or an archive has grown to more than the limit.
[[nodiscard]] Result<void> checkArchiveProgress(uint64_t size, const ImageOptions& options);

// `source` is "-" for the standard input, "oci:DIR[:TAG]", an archive, or a name in a registry.
// Returns its name for skopeo, which may refer to files below `scratch`.
[[nodiscard]] Result<std::string> openImageSource(const std::string& source,
                                                  const std::string& scratch,
                                                  const ImageOptions& options);

struct FetchedImage {
  std::string manifest;  // its digest in the cache
  std::string digest;    // see ImageProvenance
  std::string platform;  // "linux/amd64"
  std::string config;
  std::vector<std::string> layers{};  // their digests in the cache, the lowest first
};

// Copies the layers that the cache lacks. `from` is the result of openImageSource().
[[nodiscard]] Result<FetchedImage> fetchImage(const std::string& from, const LayerCache& cache,
                                              const ImageOptions& options);

// Reads only the config of an image in a registry. Thread-safe.
[[nodiscard]] Result<ImageConfig> fetchImageConfig(const std::string& name,
                                                   const CancelToken& cancel);

}  // namespace cctl::release
