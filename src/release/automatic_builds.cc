#include "release/automatic_builds.h"

#include <algorithm>
#include <filesystem>

#include "base/file.h"
#include "model/core/host_paths.h"
#include "release/store_users.h"

namespace cctl::release {
namespace {

std::string automaticMark(const ReleaseStore& store, const ServiceName& service,
                          const Version& version) {
  return fmt::format("{}/{}/{}/automatic", store.directory(), service, version);
}

// The newest comes first. It reads no file list, because those may be long.
std::vector<Version> automaticBuilds(const ReleaseStore& store, const ServiceName& service) {
  std::multimap<std::filesystem::file_time_type, Version, std::greater<>> by_age;
  for (const std::string& name : listDir(paths::join(store.directory(), service.str()))
                                     .value_or(std::vector<std::string>())) {
    const Result<Version> version = parseVersion(name);
    if (!version) continue;
    std::error_code error;
    const auto time =
        std::filesystem::last_write_time(automaticMark(store, service, *version), error);
    if (!error) by_age.emplace(time, *version);
  }
  std::vector<Version> versions;
  for (const auto& [time, version] : by_age) versions.push_back(version);
  return versions;
}

}  // namespace

Result<void> markAutomatic(const ReleaseStore& store, const ServiceName& service,
                           const Version& version) {
  return replaceFile(automaticMark(store, service, version), "", 0644, Sync::kNo);
}

Result<void> unmarkAutomatic(const ReleaseStore& store, const ServiceName& service,
                             const Version& version) {
  return removeTree(automaticMark(store, service, version));
}

Result<void> trimStore(const ReleaseStore& store, const std::string& cluster,
                       const ServiceName& service, const std::set<std::string>& used, size_t keep) {
  // A store may be read-only.
  if (!recordStoreUses(store.directory(), cluster, service, used, EarlierUses::kForget)) return {};
  CCTL_TRY(const auto uses, readStoreUses(store.directory(), service));
  const std::vector<Version> builds = automaticBuilds(store, service);
  for (size_t i = keep; i < builds.size(); ++i) {
    const Version& version = builds[i];
    if (std::ranges::any_of(uses,
                            [&](const auto& one) { return one.second.contains(version.str()); }))
      continue;
    ReleaseInfo build;
    build.service = service;
    build.version = version;
    CCTL_TRY(const auto signatures, store.signatures(build));
    if (signatures.empty()) CCTL_CHECK(store.remove(service, version));
  }
  return {};
}

}  // namespace cctl::release
