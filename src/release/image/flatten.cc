#include "release/image/flatten.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>

#include "base/clock.h"
#include "base/digest.h"
#include "base/file.h"
#include "model/core/host_paths.h"
#include "model/core/release_tree.h"

namespace cctl::release {
namespace {

constexpr uint64_t kTarHeaderBytes = 512;
constexpr size_t kLargestLayerList = 256U << 20U;

Result<void> checkImageCancel(const ImageOptions& options) {
  return checkArchiveProgress(0, options);
}

// Writes `block` and the rest of the reader's current file. Returns the checksum.
Result<std::string> writeLayerFile(std::string_view block, ArchiveReader& reader,
                                   const std::string& path, uint64_t size,
                                   const ImageOptions& options) {
  CCTL_TRY(const Fd file, openFile(path, O_WRONLY | O_CREAT | O_EXCL, 0600));
  if (::fchmod(file.get(), kReleaseFileMode) != 0) return failErrno(errno, path);
  Sha256 sha;
  while (!block.empty()) {
    CCTL_CHECK(checkImageCancel(options));
    if (block.size() > size) return fail(Code::kBadInput, "a file is longer than its header says");
    size -= block.size();
    CCTL_CHECK(writeAll(file.get(), block));
    sha.update(block);
    CCTL_TRY(block, reader.read());
  }
  return sha.hex();
}

// False if there is no such file.
Result<bool> takeSpooledFile(const std::string& from, const std::string& to) {
  if (::renameat2(AT_FDCWD, from.c_str(), AT_FDCWD, to.c_str(), RENAME_NOREPLACE) == 0) return true;
  if (!exists(from)) return false;
  if (std::error_code error; !std::filesystem::copy_file(from, to, error))
    return failErrno(error.value(), to);
  return true;
}

}  // namespace

Result<std::vector<FileEntry>> FlatImage::read(const std::string& source,
                                               const ServiceName& service) {
  CCTL_TRY(TempDir scratch, TempDir::create("clusterctl-image"));
  CCTL_TRY(from_,
           openImageSource(source, source_files_.emplace(std::move(scratch)).path(), options_));
  CCTL_TRY(cache_, LayerCache::open());
  CCTL_TRY(image_, fetchImage(from_, *cache_, options_));
  for (size_t i = 0; i < image_.layers.size(); ++i)
    if (const auto added = addLayer(i); !added)
      return fail(added.error().context(fmt::format("layer {}", i + 1)));
  std::vector<FileEntry> files = listFiles();
  CCTL_CHECK(checkReleaseTree(files));
  CCTL_CHECK(cache_->keep(service, image_.manifest, image_.layers));
  return files;
}

std::string FlatImage::makeScratchPath() const {
  return paths::join(cache_->scratch(), randomHex(8));
}

Result<void> FlatImage::addLayer(size_t layer) {
  merge_.beginLayer();
  const std::string path = cache_->listPath(image_.layers[layer]);
  if (auto known = decodeLayerList(readFile(path, kLargestLayerList).value_or(""))) {
    const LayerList& list = lists_.emplace_back(std::move(*known));
    for (size_t i = 0; i < list.size(); ++i) CCTL_CHECK(addEntry(list[i].header, {layer, i}));
    return {};
  }
  CCTL_TRY(lists_.emplace_back(), readNewLayer(layer));
  return replaceFile(path, encodeLayerList(lists_.back()), 0600, Sync::kNo);
}

Result<LayerList> FlatImage::readNewLayer(size_t layer) {
  CCTL_TRY(const Fd file, openLayer(layer));
  CCTL_TRY(const auto reader, ArchiveReader::openLayer(file.get()));
  LayerList list;
  for (;;) {
    CCTL_TRY(const std::optional<ArchiveEntry> entry, reader->next());
    if (!entry) break;
    const Origin origin{layer, list.size()};
    CCTL_CHECK(addEntry(*entry, origin));
    list.push_back({*entry});
    if (entry->kind != ArchiveEntry::Kind::kFile) continue;
    CCTL_TRY(list.back().sha256, spool(*reader, *entry, origin));
  }
  CCTL_CHECK(reader->verify([this](size_t padding) { return count(padding); }));
  return list;
}

Result<void> FlatImage::addEntry(const ArchiveEntry& entry, Origin origin) {
  CCTL_CHECK(count(std::max<uint64_t>(
      kTarHeaderBytes, entry.name.size() + entry.target.size() + entry.capabilities.size())));
  if (entry.kind == ArchiveEntry::Kind::kFile) CCTL_CHECK(count(entry.size));
  origins_.push_back(origin);
  return merge_.add(entry, origins_.size() - 1);
}

Result<void> FlatImage::count(uint64_t bytes) {
  CCTL_CHECK(checkImageCancel(options_));
  if (bytes > options_.max_size - size_)
    return fail(Code::kBadInput, "the layers hold more than {}; raise --max-size",
                humanSize(options_.max_size));
  size_ += bytes;
  return {};
}

// Keeps the content until the last layer has decided its path, and returns its checksum. A layer
// that was rebuilt has mostly small, known files, which need not be kept.
Result<std::string> FlatImage::spool(ArchiveReader& reader, const ArchiveEntry& entry,
                                     Origin origin) const {
  CCTL_TRY(const std::string_view block, reader.read());
  if (block.size() == entry.size) {
    const FileEntry file{
        std::string(kImageContent) + entry.name.substr(entry.name.starts_with("./") ? 2 : 0),
        kReleaseFileMode, entry.size, sha256Hex(block), ""};
    if (previous_.has(file)) return file.sha256;
  }
  return writeLayerFile(block, reader, spoolPath(origin), entry.size, options_);
}

std::string FlatImage::spoolPath(Origin origin) const {
  return fmt::format("{}/{}-{}", cache_->scratch(), origin.layer, origin.position);
}

std::vector<FileEntry> FlatImage::listFiles() {
  const MergedImage merged = merge_.finish();
  texts_.emplace(kImageTable, encodeImageTable(merged.entries));
  texts_.emplace(options_.architecture.config, image_.config);
  for (const auto& [content, index] : merged.contents)
    contents_.emplace(imageContentPath(merged.entries[index]), origins_[content]);
  std::vector<FileEntry> files;  // sorted, because the names of the texts begin with a dot
  files.reserve(texts_.size() + contents_.size());
  for (const auto& [path, text] : texts_)
    files.push_back({path, kReleaseFileMode, text.size(), sha256Hex(text), ""});
  for (const auto& [path, origin] : contents_) {
    const LayerEntry& entry = lists_[origin.layer][origin.position];
    files.push_back({path, kReleaseFileMode, entry.header.size, entry.sha256, ""});
  }
  return files;
}

// skopeo checks only what it copies, so a damaged layer in the cache is fetched again.
Result<Fd> FlatImage::openLayer(size_t layer) const {
  const std::string& digest = image_.layers[layer];
  const std::string path = cache_->blobPath(digest);
  if (sha256HexOfFile(path).value_or("") != digest) {
    CCTL_CHECK(removeTree(path));
    CCTL_CHECK(fetchImage(from_, *cache_, options_));
  }
  return openFile(path, O_RDONLY);
}

Result<void> FlatImage::write(const std::vector<FileEntry>& files,
                              const std::string& directory) const {
  std::map<size_t, WantedFiles> packed;  // by layer
  ParentMaker parents;
  for (const FileEntry& file : files) {
    CCTL_CHECK(checkImageCancel(options_));
    const std::string path = paths::join(directory, file.path);
    CCTL_CHECK(parents.makeFor(path));
    if (previous_.reuse(file, path)) continue;
    if (const auto text = texts_.find(file.path); text != texts_.end()) {
      CCTL_CHECK(replaceFile(path, text->second, file.mode, Sync::kNo));
      continue;
    }
    const Origin origin = contents_.at(file.path);
    CCTL_TRY(const bool was_spooled, takeSpooledFile(spoolPath(origin), path));
    if (!was_spooled) packed[origin.layer][origin.position] = &file;
  }
  for (const auto& [layer, wanted] : packed) CCTL_CHECK(unpack(layer, wanted, directory));
  return {};
}

Result<void> FlatImage::unpack(size_t layer, const WantedFiles& files,
                               const std::string& directory) const {
  CCTL_TRY(const Fd blob, openLayer(layer));
  CCTL_TRY(const auto reader, ArchiveReader::openLayer(blob.get()));
  size_t next = 0;
  for (const auto& [position, file] : files) {
    for (; next <= position; ++next) {
      CCTL_CHECK(checkImageCancel(options_));
      CCTL_CHECK(reader->next());
    }
    CCTL_TRY(const std::string_view block, reader->read());
    CCTL_TRY(
        const std::string sha256,
        writeLayerFile(block, *reader, paths::join(directory, file->path), file->size, options_));
    if (sha256 != file->sha256)
      return fail(Code::kCorrupt, "the cache of layers is damaged; remove {}", cache_->directory());
  }
  return {};
}

}  // namespace cctl::release
