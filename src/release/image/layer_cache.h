// The layers of the images that this user has added lately. A layer may hold a secret that a later
// one deletes, so the cache is private and lies outside the store.
//
//   sha256/DIGEST           a layer, config or manifest, as skopeo wrote it
//   lists/DIGEST            the entries of a layer (layer_list.h)
//   images/SERVICE/DIGEST   the digests that a manifest needs, one on each line
//   scratch/TAG/            the temporary files of one command
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/fd.h"
#include "base/result.h"
#include "base/temp_dir.h"
#include "model/core/names.h"

namespace cctl::release {

// Several commands may use it at once. The last one that ends prunes it.
class LayerCache {
 public:
  // $XDG_CACHE_HOME/clusterctl/layers, or a temporary one if that cannot be written and private.
  [[nodiscard]] static Result<std::unique_ptr<LayerCache>> open();
  LayerCache(const LayerCache&) = delete;
  LayerCache& operator=(const LayerCache&) = delete;
  ~LayerCache();

  const std::string& directory() const { return directory_; }
  const std::string& scratch() const { return scratch_; }
  // A digest is 64 hex digits.
  std::string blobPath(const std::string& digest) const { return directory_ + "/sha256/" + digest; }
  std::string listPath(const std::string& digest) const { return directory_ + "/lists/" + digest; }

  // Keeps the layers while the image is one of the service's latest.
  [[nodiscard]] Result<void> keep(const ServiceName& service, const std::string& manifest,
                                  const std::vector<std::string>& layers) const;

 private:
  LayerCache() = default;
  [[nodiscard]] Result<void> enter(const std::string& directory);
  void prune() const;

  std::optional<TempDir> temporary_;
  std::string directory_;
  std::string scratch_;
  Fd lock_;
};

}  // namespace cctl::release
