#include "ops/artifacts/admission.h"

#include <sys/statvfs.h>

#include <algorithm>
#include <cstdio>
#include <utility>

#include "base/file.h"
#include "base/text.h"
#include "model/core/host_paths.h"
#include "model/place/placement.h"
#include "model/plan/plan.h"
#include "ops/artifacts/image_checks.h"
#include "ops/artifacts/preflight.h"
#include "ops/artifacts/privilege.h"
#include "ops/artifacts/release_source.h"
#include "ops/artifacts/stage.h"
#include "ops/artifacts/upload_cleanup.h"
#include "release/tree_check.h"
#include "release/upload_check.h"

namespace cctl::ops {
namespace {

constexpr uint64_t kDiskLeftByUploads = 64U << 20U;  // the registry may be on the same disk

constexpr uint64_t kLargestStoreOfTeam = 10ULL << 30U;

// A team's releases stay on its own hosts.
const std::vector<HostName>& hostsForCopies(const Inventory& inventory, const Manifest& manifest) {
  const Team* team = inventory.teamOf(manifest.service);
  return team != nullptr ? inventory.groups.at(team->hosts) : inventory.host_order;
}

size_t copiesNeeded(const Inventory& inventory, const Manifest& manifest) {
  return std::min<size_t>(2, hostsForCopies(inventory, manifest).size());
}

Result<void> checkStoreOfTeam(const Inventory& inventory, const ReleaseInfo& info) {
  const Team* team = inventory.teamOf(info.service);
  if (team == nullptr) return {};
  CCTL_TRY(uint64_t size, release::uploadSize(info));
  CCTL_TRY(const release::StoreListing stored, release::ReleaseStore(inventory.releases).list());
  for (const release::ReleaseSummary& one : stored.releases)
    if (inventory.teamOf(one.service) == team &&
        (one.service != info.service || one.version != info.version))
      size += one.size;
  if (size <= kLargestStoreOfTeam) return {};
  return fail(Code::kRefused,
              "nothing was uploaded: the releases of the team {} would take {} on this master, and "
              "may take {}; an operator can remove some from {}",
              team->name, humanSize(size), humanSize(kLargestStoreOfTeam), inventory.releases);
}

// The connected hosts for one process.
struct UploadHosts {
  std::vector<HostConnection*> own;  // that `place` allows, those with an instance first
  std::vector<HostConnection*> all;  // `own` first
};

Result<UploadHosts> hostsForUpload(Operation& operation, const Manifest& manifest) {
  const Inventory& inventory = operation.inventory();
  CCTL_TRY(const Desired desired, readDesired(operation.registers, manifest.service));
  const auto among = [](const std::vector<HostName>& hosts) {
    return [set = std::set(hosts.begin(), hosts.end())](const HostConnection* host) {
      return set.contains(host->name);
    };
  };
  HostErrors errors;
  const std::vector<HostName>& names = hostsForCopies(inventory, manifest);
  operation.fleet.begin(names, Need::kShim);
  std::vector<HostConnection*> all = connectedOf(operation.fleet, names, errors);
  std::stable_partition(all.begin(), all.end(),
                        among(hostsOf(placementOf(manifest.service, desired))));
  const auto others =
      std::stable_partition(all.begin(), all.end(), among(eligibleHosts(inventory, manifest)));
  if (others != all.begin() && all.size() >= copiesNeeded(inventory, manifest))
    return UploadHosts{{all.begin(), others}, all};
  if (errors.empty()) return fail(Code::kBadInput, "{}: `place` allows no host", manifest.service);
  return fail(Code::kUnreachable,
              "nothing was uploaded: it needs {}, including one where {} may run: {}",
              counted(copiesNeeded(inventory, manifest), "reachable host"), manifest.service,
              describeHostErrors(errors).message);
}

Result<void> checkUnprivileged(const Manifest& manifest,
                               const std::vector<HostConnection*>& hosts) {
  const std::string privilege = privilegeOf(manifest, shimUsersOf({hosts.begin(), hosts.end()}));
  if (privilege.empty()) return {};
  return fail(Code::kRefused,
              "{} {}, so an upload could control its hosts; give it an unprivileged `user`, or "
              "create the token with --allow-privileged",
              manifest.service, privilege);
}

Result<void> checkSameAsStored(const release::ReleaseStore& store, const ReleaseInfo& info) {
  const Result<ReleaseInfo> stored = store.load(info.service, info.version);
  if (!stored && stored.error().code != Code::kNotFound) return fail(stored.error());
  if (!stored || stored->digest == info.digest) return {};
  return fail(Code::kRefused, "the master has {} {} with other content ({}); use a new version",
              info.service, info.version,
              release::firstFew(release::compareLists(stored->files, info.files)));
}

// Of the header, only the digest is used. All else is found again in the files.
Result<ReleaseSource> verifyUpload(const Operation& operation, ReleaseSource source,
                                   const std::string* scratch, std::string_view known_files) {
  const ReleaseInfo claimed = std::exchange(source.info, {});
  if (scratch == nullptr) {
    CCTL_CHECK(checkLocalCopy(operation.inventory(), claimed.service, claimed.version));
    CCTL_TRY(source.info, source.store->load(claimed.service, claimed.version));
  } else {
    const std::string files = paths::join(*scratch, "files");
    CCTL_TRY(ReleaseInfo found,
             release::completeUpload(*source.store, claimed, known_files, files, operation.cancel));
    found.added = SystemClock().wall();
    source.store = std::make_shared<const release::ReleaseStore>(paths::join(*scratch, "store"));
    const auto move = [&](const std::string& to) -> Result<void> {
      if (::rename(files.c_str(), to.c_str()) != 0) return failErrno(errno, to);
      return {};
    };
    CCTL_TRY(release::AddOutcome added, source.store->addListed(std::move(found), move));
    source.info = std::move(added.release);
  }
  if (source.info.digest != claimed.digest)
    return fail(Code::kRefused, "the upload of {} {} differs from its list of files: {}",
                claimed.service, claimed.version,
                release::firstFew(release::compareLists(claimed.files, source.info.files)));
  source.open = release::fileOpener(source.store, source.info);
  return source;
}

using NewCopies = std::vector<std::pair<HostConnection*, ServiceName>>;

// The next host replaces one that fails, unless that one has other content under the version.
Result<void> copyUploadToHosts(Operation& operation, const ReleaseSource& release,
                               NewCopies& made) {
  CCTL_TRY(const Manifest* manifest, operation.inventory().service(release.info.service.str()));
  CCTL_TRY(const UploadHosts hosts, hostsForUpload(operation, *manifest));
  const size_t needed = copiesNeeded(operation.inventory(), *manifest);
  const std::string no_spec;
  HostErrors errors;
  size_t copies = 0;
  for (auto next = hosts.all.begin(); copies < needed && next != hosts.all.end();) {
    std::vector<HostConnection*> batch;
    while (copies + batch.size() < needed && next != hosts.all.end()) batch.push_back(*next++);
    const auto results = stageOnEach(
        operation,
        {.release = release, .manifest = *manifest, .spec = no_spec, .only_stores = true}, batch);
    for (size_t i = 0; i < batch.size(); ++i) {
      if (results[i] && results[i]->installed) made.emplace_back(batch[i], release.info.service);
      if (results[i])
        ++copies;
      else
        errors.emplace(batch[i]->name, results[i].error());
    }
    for (const auto& [host, error] : errors)
      if (error.code == Code::kRefused) return fail(error);
  }
  if (copies == needed) return {};
  return fail(describeHostErrors(errors).context(
      fmt::format("the upload reached only {} of {}", copies, counted(needed, "host"))));
}

// The digest in the registry is what lets other masters and commands find the release.
Result<void> publishUpload(Operation& operation, const ReleaseSource& release, NewCopies& made) {
  const ReleaseInfo& info = release.info;
  const std::vector<ServiceName> processes = operation.inventory().processesOf(info.service);
  for (const ServiceName& process : processes)
    CCTL_CHECK(copyUploadToHosts(operation, release.forService(process), made));
  for (const ServiceName& process : processes)
    CCTL_CHECK(fixReleaseDigest(operation.registers, process, info.version, info.digest));
  return {};
}

}  // namespace

Result<ReleaseSource> checkUpload(Operation& operation, release::UploadHeader header,
                                  const TokenLimits& token) {
  const Inventory& inventory = operation.inventory();
  ReleaseInfo& info = header.release;
  info.service = inventory.applicationOf(info.service);
  CCTL_TRY(const std::vector<ServiceName> processes, inventory.processes(info.service.str()));
  CCTL_CHECK(checkSameAsStored(release::ReleaseStore(inventory.releases), info));
  CCTL_CHECK(checkStoreOfTeam(inventory, info));
  for (const ServiceName& process : processes) {
    const Manifest& manifest = inventory.services.at(process);
    if (!manifest.has_release)
      return fail(Code::kUsage, "{} has `release: none`, so it takes no upload", process);
    CCTL_TRY(const UploadHosts hosts, hostsForUpload(operation, manifest));
    if (!token.allow_privileged) CCTL_CHECK(checkUnprivileged(manifest, hosts.own));
    CCTL_CHECK(checkReleaseDigest(operation.registers, process, info.version, info.digest));
    if (token.settings) continue;  // its deploy may name other programs, and checks those
    CCTL_CHECK(checkProgram(manifest, info));
    CCTL_CHECK(checkHookPrograms(manifest, info));
    // One host shows a build for the wrong platform. The deploy checks the others.
    CCTL_CHECK(checkHostsFit(operation, info, manifest, {hosts.own.front()}));
  }
  return offeredRelease(inventory, info, header.signatures, SystemClock().wall());
}

Result<std::shared_ptr<const std::string>> receiveUpload(const ReleaseSource& checked,
                                                         std::string_view known_files,
                                                         release::UploadReader& reader) {
  CCTL_TRY(const ReleaseInfo sent, release::withoutKnownFiles(checked.info, known_files));
  CCTL_TRY(const uint64_t size, release::uploadSize(sent));
  CCTL_TRY(auto scratch, checked.store->makeScratch());
  struct statvfs disk{};
  if (::statvfs(scratch->c_str(), &disk) != 0) return failErrno(errno, *scratch);
  const uint64_t needed = size + checked.info.files.size() * disk.f_frsize + kDiskLeftByUploads;
  if (const uint64_t available = disk.f_bavail * disk.f_frsize; available < needed)
    return fail(Code::kNoSpace, "the upload needs {} on the master's disk, but only {} is free",
                humanSize(needed), humanSize(available));
  const std::string files = paths::join(*scratch, "files");
  CCTL_CHECK(reader.readFiles(sent, files));
  return scratch;
}

Result<void> admitUpload(Operation& operation, const ReleaseSource& checked,
                         const std::string* scratch, std::string_view known_files) {
  CCTL_TRY(const ReleaseSource verified, verifyUpload(operation, checked, scratch, known_files));
  const ReleaseInfo& info = verified.info;
  NewCopies made;
  if (const Result<void> published = publishUpload(operation, verified, made); !published) {
    for (const auto& [host, process] : made)
      if (const auto removed = discardUploadedCopy(operation, *host, process, info); !removed)
        operation.events.warning(
            host->name.str(), fmt::format("keeps {0} {1} until 'clusterctl release prune {0}': {2}",
                                          process, info.version, removed.error().message));
    return fail(published.error());
  }
  if (scratch != nullptr) CCTL_CHECK(checked.store->takeFrom(*verified.store, info));
  for (const std::string& text : verified.signatures)
    CCTL_CHECK(checked.store->addSignature(info, text));
  return {};
}

}  // namespace cctl::ops
