#include "shim/releases/specs.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <algorithm>
#include <map>
#include <set>

#include "base/digest.h"
#include "base/file.h"
#include "base/temporary.h"
#include "model/core/host_paths.h"
#include "model/core/names.h"
#include "shim/releases/generation_files.h"
#include "shim/releases/inode_room.h"
#include "shim/runs/in_progress.h"
#include "shim/supervise/crash_files.h"

namespace cctl::shim {
namespace {

constexpr size_t kMostSpec = 4u << 20;

Result<void> checkName(const std::string& service, const std::string& digest) {
  CCTL_CHECK(parseServiceName(service));
  if (!isSha256Hex(digest)) return fail(Code::kBadInput, "a spec is named by 64 hex digits");
  return {};
}

// Why each version of the service stays, and which specs its generations were made of.
struct Needed {
  std::map<std::string, std::string> versions;
  std::set<std::string> specs;
};

void noteCores(const Host& host, const protocol::InstanceRef& ref, Needed& needed) {
  collectCoresOfWorkers(host, ref);
  const auto names = listDir(paths::coreDir(host.root, ref.service, ref.index));
  if (!names) return;
  for (const std::string& name : *names)
    if (const auto core = parseCoreFileName(name))
      needed.versions.emplace(core->version,
                              fmt::format("{}/{} has a core of it", ref.service, ref.index));
}

Needed whatIsNeeded(Host& host, const std::string& service,
                    const std::set<GenerationId>& except = {}) {
  Needed needed;
  for (const InstanceRecord& record : host.state.data().instances) {
    if (record.ref.service != service) continue;
    for (const GenerationRecord& generation : record.generations) {
      const auto spec = readGeneration(host.root, record.ref, generation.generation);
      if (!spec || except.contains({record.ref, generation.generation})) continue;
      needed.specs.insert(spec->spec_digest);
      const bool runs = generation.process || generation.up;
      needed.versions.emplace(spec->version,
                              fmt::format("{}/{} {}", service, record.ref.index,
                                          runs ? "runs it" : "has a generation of it"));
    }
  }
  for (const protocol::InstanceRef& ref : withCoreDirs(host.root, service))
    noteCores(host, ref, needed);
  for (const RunInProgress& run : runsInProgress(host.root, service))
    for (const ReleaseManifest* release : host.store.releases(service))
      if (run.version.empty() || run.version == release->version)
        needed.versions.emplace(release->version, run.id + " is in progress");
  return needed;
}

uint64_t sizeOf(const ReleaseManifest& release) {
  uint64_t size = 0;
  for (const protocol::ReleaseFile& file : release.files) size += file.size;
  return size;
}

bool contains(const std::vector<std::string>& list, const std::string& one) {
  return std::find(list.begin(), list.end(), one) != list.end();
}

bool releasesExceedFreeSpace(const Host& host) {
  uint64_t size = 0;
  uint64_t inodes = 0;
  for (const ReleaseManifest* release : host.store.releases("")) {
    size += sizeOf(*release);
    inodes += release->files.size() + countDirectories(*release);
    if (!checkInodeRoom(host.root, *release, inodes, InodeUse::kInstallation)) return true;
  }
  const Result<FreeSpace> space = freeSpaceOf(host.root);
  return space && size > space->bytes;
}

Result<void> pruneReleases(Host& host, const protocol::PruneRequest& request, const Needed& needed,
                           protocol::PruneReply& reply) {
  std::vector<std::shared_ptr<const ReleaseManifest>> candidates;
  for (const ReleaseManifest* release : host.store.releases(request.service))
    if (!contains(request.keep, release->version))
      candidates.push_back(host.store.share(release->service, release->version));
  for (const auto& candidate : candidates) {
    const ReleaseManifest& release = *candidate;
    const auto why = needed.versions.find(release.version);
    reply.releases.push_back({release.version, sizeOf(release),
                              why == needed.versions.end() ? std::string() : why->second});
    if (why != needed.versions.end() || request.dry_run) continue;
    CCTL_CHECK(host.store.remove(release.service, release.version));
  }
  return {};
}

Result<void> pruneSpecs(Host& host, const protocol::PruneRequest& request, const Needed& needed,
                        protocol::PruneReply& reply) {
  const auto names = listDir(paths::specsDir(host.root, request.service));
  if (!names) return {};  // none yet
  for (const std::string& name : *names) {
    if (!isSha256Hex(name) || needed.specs.count(name) != 0 || contains(request.keep_specs, name))
      continue;
    ++reply.specs;
    if (!request.dry_run) CCTL_CHECK(removeTree(paths::specDir(host.root, request.service, name)));
  }
  return {};
}

void journalRemoval(Host& host, const std::string& service, const protocol::Caller& caller,
                    std::string text) {
  protocol::Event event;
  event.kind = protocol::EventKind::kOrder;
  event.service = service;
  event.by = caller.by;
  event.reason = caller.reason;
  event.text = std::move(text);
  host.journal.append(std::move(event));
}

bool hasInstanceOf(Host& host, const std::string& service) {
  return std::ranges::any_of(host.state.data().instances,
                             [&](const InstanceRecord& one) { return one.ref.service == service; });
}

}  // namespace

Result<void> putSpec(const std::string& root, const protocol::SpecPutRequest& spec) {
  CCTL_CHECK(checkName(spec.service, spec.digest));
  if (sha256Hex(spec.text) != spec.digest)
    return fail(Code::kCorrupt, "the spec does not have its digest {}", spec.digest);
  if (getSpec(root, {spec.service, spec.digest})) return {};
  const std::string dir = paths::specDir(root, spec.service, spec.digest);
  CCTL_CHECK(makeDirs(paths::serviceDir(root, spec.service)));
  CCTL_CHECK(makeDirs(dir, 0700));  // specs contain secrets
  removeTemporaries(dir);           // of a shim that was killed
  return replaceFile(paths::specText(root, spec.service, spec.digest), spec.text, 0400);
}

Result<std::string> getSpec(const std::string& root, const protocol::SpecGetRequest& request) {
  CCTL_CHECK(checkName(request.service, request.digest));
  const std::string path = paths::specText(root, request.service, request.digest);
  auto text = readFile(path, kMostSpec);
  if (!text) return fail(Code::kNotFound, "spec {} is not here", request.digest);
  if (sha256Hex(*text) != request.digest)
    return fail(Code::kCorrupt, "{}: not what was put there", path);
  return text;
}

protocol::SpareSpecsReply listSpareSpecs(Host& host) {
  const std::vector<std::string> none;
  protocol::SpareSpecsReply reply;
  for (const std::string& service : listDir(paths::servicesDir(host.root)).value_or(none)) {
    if (hasInstanceOf(host, service)) continue;
    for (const std::string& digest : listDir(paths::specsDir(host.root, service)).value_or(none))
      if (const std::string text = getSpec(host.root, {service, digest}).value_or("");
          text.find("\"secrets\":") != std::string::npos ||
          text.find("\"vars\":") != std::string::npos)
        reply.specs.push_back({service, digest});
  }
  return reply;
}

Result<protocol::Empty> removeSpareSpec(Host& host, const protocol::SpareSpec& spec) {
  CCTL_CHECK(checkName(spec.service, spec.digest));
  if (hasInstanceOf(host, spec.service))
    return fail(Code::kRefused, "this host has an instance of {}", spec.service);
  CCTL_CHECK(removeTree(paths::specDir(host.root, spec.service, spec.digest)));
  return {};
}

Result<Fd> openReleaseFile(Host& host, const protocol::ReleaseReadRequest& request) {
  const ReleaseManifest* release = host.store.find(request.service, request.version);
  if (release && release->needsFileList() && request.path.empty())
    return openFile(paths::releaseFileList(host.root, request.service, request.version), O_RDONLY);
  const protocol::ReleaseFile* file = release ? release->find(request.path) : nullptr;
  if (!file || !file->link.empty())
    return fail(Code::kNotFound, "{} {} has no file {} here", request.service, request.version,
                request.path);
  Fd fd(::open(release->locate(host.store.dirOf(*release), request.path).c_str(),
               O_RDONLY | O_CLOEXEC | O_NOFOLLOW));
  if (!fd) return failErrno(errno, request.path);
  // In a stream of several files, the client would blame the next one for extra bytes.
  if (struct stat info{};
      ::fstat(fd.get(), &info) != 0 || static_cast<uint64_t>(info.st_size) != file->size)
    return fail(Code::kCorrupt, "{}: content differs from its digest", request.path);
  return fd;
}

std::set<GenerationId> generationsToPrune(Host& host, const protocol::PruneRequest& request) {
  std::set<GenerationId> ids;
  // Without the lock, a rollout may be about to start one of them again.
  if (request.caller.token == 0 && !request.dry_run) return ids;
  if (!releasesExceedFreeSpace(host)) return ids;
  for (const InstanceRecord& record : host.state.data().instances)
    for (const GenerationRecord& one : record.generations) {
      if (record.ref.service != request.service || record.current == 0 ||
          one.generation == record.current || one.process || one.up)
        continue;
      if (const auto spec = readGeneration(host.root, record.ref, one.generation);
          spec && !contains(request.keep, spec->version))
        ids.insert({record.ref, one.generation});
    }
  return ids;
}

Result<protocol::PruneReply> prune(Host& host, const protocol::PruneRequest& request) {
  CCTL_CHECK(parseServiceName(request.service));
  protocol::PruneReply reply;
  const Needed needed =
      whatIsNeeded(host, request.service,
                   request.dry_run ? generationsToPrune(host, request) : std::set<GenerationId>());
  CCTL_CHECK(pruneReleases(host, request, needed, reply));
  CCTL_CHECK(pruneSpecs(host, request, needed, reply));
  if (request.dry_run) return reply;
  std::string text = "prune";
  for (const protocol::PrunedRelease& release : reply.releases)
    if (release.kept_by.empty()) text += " " + release.version;
  journalRemoval(host, request.service, request.caller, std::move(text));
  return reply;
}

Result<void> pruneOldSpecs(Host& host, protocol::PruneRequest request, size_t newest) {
  const std::string dir = paths::specsDir(host.root, request.service);
  std::multimap<std::pair<int64_t, int64_t>, std::string> by_age;
  for (const std::string& digest : listDir(dir).value_or(std::vector<std::string>()))
    if (struct stat info{}; ::stat(paths::join(dir, digest).c_str(), &info) == 0)
      by_age.emplace(std::pair(info.st_mtim.tv_sec, info.st_mtim.tv_nsec), digest);
  for (auto one = by_age.rbegin(); one != by_age.rend() && newest > 0; ++one, --newest)
    request.keep_specs.push_back(one->second);
  protocol::PruneReply unused;
  return pruneSpecs(host, request, whatIsNeeded(host, request.service), unused);
}

Result<void> removeRelease(Host& host, const protocol::ReleaseRemoveRequest& request) {
  CCTL_CHECK(parseServiceName(request.service));
  const ReleaseManifest* release = host.store.find(request.service, request.version);
  if (release == nullptr || release->digest != request.digest) return {};
  const Needed needed = whatIsNeeded(host, request.service);
  if (const auto why = needed.versions.find(request.version); why != needed.versions.end())
    return fail(Code::kRefused, "{} {} is in use: {}", request.service, request.version,
                why->second);
  CCTL_CHECK(host.store.remove(request.service, request.version));
  journalRemoval(host, request.service, request.caller, "prune " + request.version);
  return {};
}

}  // namespace cctl::shim
