// Turns an image into the files of a release; see model/core/image_layout.h.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/result.h"
#include "release/image/fetch.h"
#include "release/image/layer_list.h"
#include "release/image/layer_merge.h"
#include "release/shared_files.h"

namespace cctl::release {

// It reads a layer only if that is new, or has a file that must be written.
class FlatImage {
 public:
  // The files that `previous` has are taken from there.
  FlatImage(ImageOptions options, PreviousVersion previous)
      : options_(std::move(options)), previous_(std::move(previous)) {}

  // Call it once, first. `source` is as for openImageSource(). Returns the release's files.
  // kBadInput for an image that is damaged, too large or for another architecture.
  [[nodiscard]] Result<std::vector<FileEntry>> read(const std::string& source,
                                                    const ServiceName& service);
  const std::string& digest() const { return image_.digest; }
  // A private path that is removed with this object.
  std::string makeScratchPath() const;

  // Creates some or all of those files below `directory`.
  [[nodiscard]] Result<void> write(const std::vector<FileEntry>& files,
                                   const std::string& directory) const;

 private:
  struct Origin {
    size_t layer = 0;
    size_t position = 0;  // among the layer's entries
  };
  using WantedFiles = std::map<size_t, const FileEntry*>;  // by position

  [[nodiscard]] Result<void> addLayer(size_t layer);
  [[nodiscard]] Result<LayerList> readNewLayer(size_t layer);
  [[nodiscard]] Result<void> addEntry(const ArchiveEntry& entry, Origin origin);
  [[nodiscard]] Result<void> count(uint64_t bytes);
  [[nodiscard]] Result<std::string> spool(ArchiveReader& reader, const ArchiveEntry& entry,
                                          Origin origin) const;
  std::string spoolPath(Origin origin) const;
  std::vector<FileEntry> listFiles();
  [[nodiscard]] Result<Fd> openLayer(size_t layer) const;
  [[nodiscard]] Result<void> unpack(size_t layer, const WantedFiles& files,
                                    const std::string& directory) const;

  const ImageOptions options_;
  const PreviousVersion previous_;
  std::optional<TempDir> source_files_;
  std::unique_ptr<LayerCache> cache_;
  std::string from_;
  FetchedImage image_;
  LayerMerge merge_;
  uint64_t size_ = 0;
  std::vector<LayerList> lists_;
  std::vector<Origin> origins_;               // by the number that `merge_` got
  std::map<std::string, Origin> contents_;    // by path in the release
  std::map<std::string, std::string> texts_;  // the config and the table, by path
};

}  // namespace cctl::release
