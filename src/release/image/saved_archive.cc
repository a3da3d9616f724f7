#include "release/image/saved_archive.h"

#include <fcntl.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>

#include "base/digest.h"
#include "base/file.h"
#include "base/json.h"
#include "model/core/host_paths.h"
#include "model/core/utf8.h"
#include "release/archive_reader.h"

namespace cctl::release {
namespace {

constexpr size_t kMostArchiveJson = 64U << 20;
constexpr std::string_view kOciBlobs = "blobs/sha256/";

using OnArchivedFile = std::function<Result<void>(const ArchiveEntry&, ArchiveReader&)>;
using ArchivedJson = std::map<std::string, std::string>;  // by path

struct SavedImage {
  size_t position = 0;  // in the archive's list
  std::vector<std::string> names{};
  std::string platform{};  // empty: skopeo chooses among several, or it is not known
};

Result<void> forEachArchivedFile(const std::string& archive, const ImageOptions& options,
                                 const OnArchivedFile& on_file) {
  CCTL_TRY(const Fd file, openFile(archive, O_RDONLY));
  CCTL_TRY(const auto reader, ArchiveReader::open(file.get()));
  for (;;) {
    if (options.cancel != nullptr && options.cancel->cancelled())
      return fail(Code::kCancelled, "interrupted");
    CCTL_TRY(std::optional<ArchiveEntry> entry, reader->next());
    if (!entry) return {};
    if (entry->name.starts_with("./")) entry->name.erase(0, 2);
    if (entry->kind == ArchiveEntry::Kind::kFile) CCTL_CHECK(on_file(*entry, *reader));
  }
}

// The list of images may come after the configs that it names.
Result<ArchivedJson> readArchivedJson(const std::string& archive, const ImageOptions& options) {
  ArchivedJson texts;
  size_t total = 0;
  const auto keep = [&](const ArchiveEntry& entry, ArchiveReader& reader) -> Result<void> {
    if (entry.size > kMaxImageConfig || total > kMostArchiveJson) return {};
    for (std::string& text = texts[entry.name];;) {
      CCTL_TRY(const std::string_view block, reader.read());
      if (block.empty() || (text.empty() && block.find_first_of("[{ \n") != 0)) return {};
      text += block;
      total += block.size();
    }
  };
  CCTL_CHECK(forEachArchivedFile(archive, options, keep));
  return texts;
}

Json archivedJsonAt(const ArchivedJson& texts, const std::string& path) {
  return texts.contains(path) ? parseJson(texts.at(path)).value_or(Json()) : Json();
}

std::string platformNamedBy(const Json& object) {
  if (!object.contains("architecture")) return "";
  return fmt::format("{}/{}", object.value("os", ""), object.value("architecture", ""));
}

std::vector<SavedImage> imagesOfDockerList(const ArchivedJson& texts) {
  std::vector<SavedImage> images;
  for (const Json& entry : archivedJsonAt(texts, "manifest.json")) {
    SavedImage image{images.size()};
    for (const Json& tag : entry.value("RepoTags", Json()))
      image.names.push_back(tag.get<std::string>());
    image.platform = platformNamedBy(archivedJsonAt(texts, entry.value("Config", "")));
    images.push_back(std::move(image));
  }
  return images;
}

std::vector<SavedImage> imagesOfOciIndex(const Json& index) {
  std::vector<SavedImage> images;
  for (const Json& entry : index.at("manifests")) {
    SavedImage image{images.size(), {}, platformNamedBy(entry.value("platform", Json()))};
    const Json notes = entry.value("annotations", Json::object());
    for (const char* key : {"io.containerd.image.name", "org.opencontainers.image.ref.name"})
      if (notes.contains(key) && image.names.empty()) image.names = {notes.value(key, "")};
    images.push_back(std::move(image));
  }
  return images;
}

bool fitsPlatform(const SavedImage& image, const ImageOptions& options) {
  return image.platform.empty() ||
         image.platform == fmt::format("linux/{}", options.architecture.name);
}

bool isTaggedAsVersion(const SavedImage& image, const ImageOptions& options) {
  return std::ranges::any_of(image.names, [&](const std::string& name) {
    return name.substr(name.rfind(':') + 1) == options.version;
  });
}

// The tag counts first, so that another version never stands in for one of the wrong platform.
Result<size_t> pickSavedImage(std::vector<SavedImage> images, const ImageOptions& options) {
  const auto narrow = [&](bool (*matches)(const SavedImage&, const ImageOptions&)) {
    if (std::ranges::any_of(images, [&](const auto& one) { return matches(one, options); }))
      std::erase_if(images, [&](const auto& one) { return !matches(one, options); });
  };
  narrow(isTaggedAsVersion);
  narrow(fitsPlatform);
  if (images.empty()) return fail(Code::kBadInput, "it has no image");
  if (images.size() == 1 || !fitsPlatform(images.front(), options)) return images.front().position;
  std::vector<std::string> names;
  for (const SavedImage& one : images)
    names.push_back(one.names.empty() ? "one without a tag"
                                      : fmt::format("{}", fmt::join(one.names, " = ")));
  return fail(
      Code::kBadInput,
      "it has several images ({}), and the version {} does not choose one; use a tag as the "
      "version, or save one image with 'docker save NAME:TAG'",
      printable(fmt::format("{}", fmt::join(names, ", ")), 600), options.version);
}

// skopeo can choose from an index only by a name, which need not be unique.
Result<void> unpackOciLayout(const std::string& archive, const std::string& layout,
                             const Json& descriptor, const ImageOptions& options) {
  CCTL_CHECK(makeDirs(paths::join(layout, kOciBlobs), 0700));
  uint64_t total = 0;
  const auto unpack = [&](const ArchiveEntry& entry, ArchiveReader& reader) -> Result<void> {
    if (!entry.name.starts_with(kOciBlobs) || !isSha256Hex(entry.name.substr(kOciBlobs.size())))
      return {};
    CCTL_TRY(const Fd blob,
             openFile(paths::join(layout, entry.name), O_WRONLY | O_CREAT | O_TRUNC, 0600));
    for (;;) {
      CCTL_TRY(const std::string_view block, reader.read());
      if (block.empty()) return {};
      CCTL_CHECK(checkArchiveProgress(total += block.size(), options));
      CCTL_CHECK(writeAll(blob.get(), block));
    }
  };
  CCTL_CHECK(forEachArchivedFile(archive, options, unpack));
  const Json index{{"schemaVersion", 2}, {"manifests", Json::array({descriptor})}};
  return replaceFile(paths::join(layout, "index.json"), dumpJson(index), 0600, Sync::kNo);
}

}  // namespace

// Since version 25, Docker writes both lists, and only the OCI index has every platform. skopeo
// reports what is wrong with an archive that has neither.
Result<std::string> chooseSavedImage(const std::string& archive, const std::string& layout,
                                     const ImageOptions& options) try {
  const ArchivedJson texts = readArchivedJson(archive, options).value_or(ArchivedJson());
  const std::vector<SavedImage> listed = imagesOfDockerList(texts);
  const Json index = archivedJsonAt(texts, "index.json");
  if (!listed.empty()) {
    CCTL_TRY(const size_t position, pickSavedImage(listed, options));
    if (index.is_null() || fitsPlatform(listed[position], options))
      return fmt::format("docker-archive:{}:@{}", archive, position);
  }
  if (index.is_null()) return "docker-archive:" + archive;
  CCTL_TRY(const size_t position, pickSavedImage(imagesOfOciIndex(index), options));
  CCTL_CHECK(unpackOciLayout(archive, layout, index.at("manifests").at(position), options));
  return "oci:" + layout;
} catch (const Json::exception& error) {
  return fail(Code::kBadInput, "its list of images is invalid: {}", jsonProblem(error));
}

}  // namespace cctl::release
