#include "release/image/provenance.h"

#include <nlohmann/json.hpp>

#include "base/file.h"
#include "base/json.h"

namespace cctl::release {
namespace {

constexpr int kProvenanceFormat = 1;

std::string provenancePath(const ReleaseStore& store, const ReleaseInfo& release) {
  return fmt::format("{}/{}/{}/image.json", store.directory(), release.service, release.version);
}

}  // namespace

std::optional<ImageProvenance> readProvenance(const ReleaseStore& store,
                                              const ReleaseInfo& release) try {
  const auto json = readFile(provenancePath(store, release)).and_then(parseJson);
  if (!json || json->at("format") != kProvenanceFormat) return std::nullopt;
  return ImageProvenance{json->at("name").get<std::string>(),
                         json->at("digest").get<std::string>()};
} catch (const Json::exception&) {
  return std::nullopt;
}

Result<void> writeProvenance(const ReleaseStore& store, const ReleaseInfo& release,
                             const ImageProvenance& provenance) {
  const std::string path = provenancePath(store, release);
  if (exists(path)) return {};
  const Json json{
      {"format", kProvenanceFormat}, {"name", provenance.name}, {"digest", provenance.digest}};
  return replaceFile(path, dumpJson(json) + "\n", 0644);
}

}  // namespace cctl::release
