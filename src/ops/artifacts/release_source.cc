#include "ops/artifacts/release_source.h"

#include <fcntl.h>

#include <algorithm>
#include <memory>

#include "base/digest.h"
#include "base/file.h"
#include "base/temp_dir.h"
#include "model/core/host_paths.h"
#include "model/core/image_layout.h"
#include "model/core/node_set.h"
#include "ops/artifacts/host_releases.h"
#include "ops/artifacts/own_program.h"
#include "ops/artifacts/source_commit.h"
#include "ops/artifacts/specs.h"
#include "ops/core/host_errors.h"
#include "ops/state/records.h"
#include "release/release_json.h"
#include "release/release_store.h"

namespace cctl::ops {
namespace {

using Signatures = std::vector<release::StoredSignature>;
using Store = std::shared_ptr<const release::ReleaseStore>;

// As it was added, as far as sizes and times show. A host hashes each file that it receives.
Result<ReleaseInfo> loadExact(const release::ReleaseStore& store, const ServiceName& service,
                              const Version& version) {
  CCTL_TRY(ReleaseInfo info, store.load(service, version));
  CCTL_TRY(const std::vector<std::string> problems, store.checkWritten(info));
  if (!problems.empty()) return fail(alteredInStore(store, info, problems.front()));
  return info;
}

Result<release::SignOffVerdict> judge(const Inventory& inventory, const ReleaseInfo& info,
                                      const Signatures& signatures, WallTime now) {
  const SignOff& policy = inventory.sign_off;
  std::optional<std::vector<release::AllowedSigner>> allowed;
  if (!policy.allowed_signers.empty()) {
    CCTL_TRY(allowed, release::loadAllowedSigners(policy.allowed_signers));
  }
  return release::judgeSignatures(policy, allowed ? &*allowed : nullptr,
                                  release::ReleaseStore::sums(info), signatures, now);
}

Result<void> requireSignOff(const Inventory& inventory, const ReleaseInfo& info,
                            const release::SignOffVerdict& verdict) {
  if (const Team* team = inventory.teamOf(info.service); team != nullptr && team->waives_sign_off)
    return {};
  return release::checkSignOff(inventory.sign_off, info, verdict);
}

Result<ReleaseSource> signedOff(const Inventory& inventory, const Store& store,
                                const ReleaseInfo& info, const Signatures& signatures,
                                WallTime now) {
  CCTL_TRY(const release::SignOffVerdict verdict, judge(inventory, info, signatures, now));
  CCTL_CHECK(requireSignOff(inventory, info, verdict));
  ReleaseSource source{info, release::fileOpener(store, info), verdict.signers};
  source.store = store;
  for (const release::SignatureVerdict& signature : verdict.signatures)
    if (signature.genuine) source.signatures.push_back(signature.text);
  return source;
}

Result<ReleaseSource> signedOff(const Inventory& inventory, const Store& store,
                                const ReleaseInfo& info, WallTime now) {
  CCTL_TRY(const Signatures signatures, store->signatures(info));
  return signedOff(inventory, store, info, signatures, now);
}

// Those of the store and of the hosts; the store then has them all, unless this is a dry run.
Result<Signatures> mergeSignatures(const Inventory& inventory, const release::ReleaseStore& store,
                                   const ReleaseInfo& info, const Signatures& there, WallTime now,
                                   bool dry_run) {
  CCTL_TRY(const Signatures here, store.signatures(info));
  Signatures all = here;
  all.insert(all.end(), there.begin(), there.end());
  CCTL_TRY(const release::SignOffVerdict verdict, judge(inventory, info, all, now));
  all = here;
  for (release::StoredSignature& one : release::worthKeeping(verdict, here.size())) {
    if (!dry_run) CCTL_CHECK(store.addSignature(info, one.text));
    all.push_back(std::move(one));
  }
  return all;
}

Result<Signatures> gatherSignatures(Operation& operation, const release::ReleaseStore& store,
                                    const ReleaseInfo& info, const ServiceName& service,
                                    const std::vector<HostName>& hosts, WallTime now,
                                    bool dry_run) {
  CCTL_TRY(const HostSignatures there, fetchSignatures(operation, service, info, hosts));
  return mergeSignatures(operation.inventory(), store, info, there.found, now, dry_run);
}

// Stands in for the release of a service with `release: none`.
ReleaseSource noRelease(const ServiceName& service) {
  return {{service, Version(kSystemVersion), sha256Hex("clusterctl-release none\n"), {}, {}},
          [](const FileEntry& file) -> Result<Fd> {
            return fail(Code::kNotFound, "{}: the service has no release", file.path);
          }};
}

bool hasNoRelease(const Inventory& inventory, const ServiceName& service, const Version& version) {
  const Manifest* manifest = inventory.findService(inventory.processesOf(service).front());
  return manifest != nullptr && !manifest->has_release && version.str() == kSystemVersion;
}

bool isThisProgram(const Inventory& inventory, const ServiceName& service, const Version& version) {
  return inventory.isConsulAgent(service) && versionOfProgram(kThisProgram) == version;
}

// Its `sign_off` applies to a release whose digest the registry has. The agent's releases are
// binaries of clusterctl, which nobody has signed.
const Inventory& policyForDeployed(const Inventory& inventory, const ServiceName& service) {
  static const Inventory kWithoutSignOff;
  return inventory.isConsulAgent(service) ? kWithoutSignOff : inventory;
}

auto asReleaseOf(const ServiceName& service) {
  return [&service](const ReleaseSource& release) { return release.forService(service); };
}

// A temporary copy of the deployed release, in place of the store's, which stays as it is.
Result<ReleaseSource> copyFromHosts(Operation& operation, const ServiceName& service,
                                    const Version& version, const std::string& digest) {
  const Inventory& inventory = operation.inventory();
  CCTL_TRY(const Desired desired, readDesired(operation.registers, service));
  const std::vector<HostName> hosts = hostsToAsk(inventory, desired);
  operation.fleet.begin(hosts, Need::kShim);
  CCTL_TRY(TempDir directory, TempDir::create("clusterctl-copy"));
  const release::ReleaseStore copy(directory.path());
  CCTL_TRY(const ReleaseInfo info, fetchRelease(operation, copy, service, version, digest, hosts,
                                                storedName(inventory, service, version)));
  const WallTime now = SystemClock().wall();
  CCTL_TRY(const Signatures signatures,
           gatherSignatures(operation, release::ReleaseStore(inventory.releases), info, service,
                            hosts, now, true));
  const auto held =
      std::make_shared<std::pair<TempDir, release::ReleaseStore>>(std::move(directory), copy);
  return signedOff(policyForDeployed(inventory, service), Store(held, &held->second), info,
                   signatures, now)
      .transform(asReleaseOf(service));
}

// Takes only the file list and the signatures. kNotFound if no host has an intact copy.
Result<ReleaseSource> releaseOnHosts(Operation& operation, const ServiceName& service,
                                     ReleaseInfo info, const std::vector<HostName>& hosts,
                                     bool dry_run) {
  CCTL_TRY(TempDir made, TempDir::create("clusterctl-list"));
  const auto temporary = std::make_shared<const TempDir>(std::move(made));
  const std::string directory = paths::join(temporary->path(), "release");
  // A verification deletes stale bytecode, which a dry run must not do.
  const protocol::OfferRequest offer{.service = service.str(),
                                     .version = info.version.str(),
                                     .digest = info.digest,
                                     .verify = !dry_run};
  CCTL_TRY(HostFileList list, fetchFileList(operation, offer, hosts, directory));
  info.files = std::move(list.files);
  info.private_paths = std::move(list.private_paths);
  const bool knows_programs = imageArchitectureOf(info.files) != nullptr ||
                              release::readProgramsJson(list.programs, info).has_value();
  const Inventory& inventory = operation.inventory();
  const WallTime now = SystemClock().wall();
  CCTL_TRY(const Signatures signatures,
           gatherSignatures(operation, release::ReleaseStore(inventory.releases), info, service,
                            hosts, now, true));
  CCTL_TRY(ReleaseSource source,
           signedOff(policyForDeployed(inventory, service), nullptr, info, signatures, now));
  source.open = [temporary, directory](const FileEntry& file) -> Result<Fd> {
    if (auto fd = openFile(paths::join(directory, file.path), O_RDONLY | O_NOFOLLOW)) return fd;
    return fail(Code::kFailed,
                "a host now lacks {}, which was not downloaded; run the same command again",
                file.path);
  };
  ReleaseSource::OnHosts on_hosts{[service, version = info.version, dry_run](Operation& later) {
    return findRelease(later, service, version, dry_run);
  }};
  on_hosts.knows_programs = knows_programs;
  if (const auto commits = readCommits(operation.registers, service))
    on_hosts.source_commit = commits->sourceOf(info.version.str());
  source.on_hosts = std::make_shared<const ReleaseSource::OnHosts>(std::move(on_hosts));
  return source.forService(service);
}

// Git may ignore files of a committed store, which is no alteration.
bool lacksFiles(const release::ReleaseStore& store, const ReleaseInfo& stored) {
  const std::string files = store.filesDirectory(stored.service, stored.version);
  return std::ranges::any_of(stored.files, [&](const FileEntry& file) {
    return !file.isLink() && !exists(paths::join(files, file.path));
  });
}

// The hosts' copy, if the store has something else under the version. Nullopt if the store's is
// the deployed one, or its fault is to be reported. `exact` is the result of loadExact().
Result<std::optional<ReleaseSource>> standInFor(Operation& operation, const ServiceName& service,
                                                const Version& version,
                                                const std::optional<std::string>& deployed,
                                                const Result<ReleaseInfo>& exact,
                                                AlteredCopy altered) {
  if (!exact && exact.error().code == Code::kNotFound) return std::nullopt;
  if (!deployed || (exact && exact->digest == *deployed)) return std::nullopt;
  const Inventory& inventory = operation.inventory();
  const release::ReleaseStore store(inventory.releases);
  const auto stored = store.load(storedName(inventory, service, version), version);
  const bool is_other = stored && stored->digest != *deployed;
  const bool is_partial = stored && !is_other && lacksFiles(store, *stored);
  if (!is_other && !is_partial && altered == AlteredCopy::kRefuse) return std::nullopt;
  Result<ReleaseSource> copy = copyFromHosts(operation, service, version, *deployed);
  if (!copy && !exact) return std::nullopt;
  CCTL_CHECK(copy);
  // Two builds of one commit may differ through no fault of the user.
  const Manifest* manifest = inventory.findService(service);
  if (!is_partial && !(is_other && manifest != nullptr && manifest->build))
    operation.warnOnce(
        "",
        fmt::format("the local store's {} {} is not what was deployed, so the hosts' copy is used",
                    inventory.applicationOf(service), version));
  return std::move(*copy);
}

}  // namespace

ServiceName storedName(const Inventory& inventory, const ServiceName& service,
                       const Version& version) {
  const ServiceName application = inventory.applicationOf(service);
  const release::ReleaseStore store(inventory.releases);
  return application != service && exists(store.filesDirectory(service, version)) ? service
                                                                                  : application;
}

Result<ReleaseSource> loadRelease(const Inventory& inventory, const ServiceName& service,
                                  const Version& version, WallTime now) {
  if (hasNoRelease(inventory, service, version)) return noRelease(service);
  if (isThisProgram(inventory, service, version))
    return releaseOfProgram(service, kThisProgram, nullptr);
  const auto store = std::make_shared<const release::ReleaseStore>(inventory.releases);
  CCTL_TRY(const ReleaseInfo info,
           loadExact(*store, storedName(inventory, service, version), version));
  return signedOff(inventory, store, info, now).transform(asReleaseOf(service));
}

Result<ReleaseSource> releaseOfProgram(const ServiceName& service, const std::string& program,
                                       const CancelToken* cancel) {
  CCTL_TRY(const ProgramStore stored, storeProgram(service, program, cancel));
  return signedOff(Inventory(), stored.store, stored.release, SystemClock().wall());
}

Result<void> checkLocalCopy(const Inventory& inventory, const ServiceName& service,
                            const Version& version) {
  const auto exact = loadExact(release::ReleaseStore(inventory.releases),
                               storedName(inventory, service, version), version);
  if (!exact && exact.error().code != Code::kNotFound) return fail(exact.error());
  return {};
}

Result<ReleaseSource> bringRelease(Operation& operation, const ServiceName& service,
                                   const Version& version, bool dry_run, FetchFiles fetch,
                                   AlteredCopy altered) {
  const Inventory& inventory = operation.inventory();
  if (hasNoRelease(inventory, service, version)) return noRelease(service);
  if (isThisProgram(inventory, service, version))
    return releaseOfProgram(service, kThisProgram, operation.cancel);
  const WallTime now = SystemClock().wall();
  auto store = std::make_shared<const release::ReleaseStore>(inventory.releases);
  const ServiceName stored_as = storedName(inventory, service, version);
  auto info = loadExact(*store, stored_as, version);
  CCTL_TRY(const std::optional<std::string> digest,
           readReleaseDigest(operation.registers, service, version));
  CCTL_TRY(auto stand_in, standInFor(operation, service, version, digest, info, altered));
  if (stand_in) return std::move(*stand_in);
  auto local = info ? signedOff(inventory, store, *info, now).transform(asReleaseOf(service))
                    : Result<ReleaseSource>(fail(info.error()));
  if (local || local.error().code != (info ? Code::kRefused : Code::kNotFound)) return local;
  // A rollback can return to a manifest that had no release.
  if (ReleaseSource none = noRelease(service); digest == none.info.digest) return none;
  if (!digest) return local;
  CCTL_TRY(const Desired desired, readDesired(operation.registers, service));
  const std::vector<HostName> hosts = hostsToAsk(inventory, desired);
  operation.fleet.begin(hosts, Need::kShim);
  if (!info && fetch == FetchFiles::kWhenNeeded) {
    auto listed = releaseOnHosts(
        operation, service,
        {.service = stored_as, .version = version, .digest = *digest, .files = {}, .elf = {}},
        hosts, dry_run);
    if (listed || listed.error().code != Code::kNotFound) return listed;
  }
  std::optional<TempDir> temporary;
  if (!info && dry_run) {
    operation.events.step("", fmt::format("{} {} is not in the local store: it would be fetched "
                                          "from a host, and is looked at for now",
                                          service, version));
    CCTL_TRY(TempDir made, TempDir::create("clusterctl-look"));
    store = std::make_shared<const release::ReleaseStore>(made.path());
    temporary.emplace(std::move(made));
  }
  if (!info) {
    CCTL_TRY(info, fetchRelease(operation, *store, service, version, *digest, hosts, stored_as));
    if (const auto commits = readCommits(operation.registers, service))
      CCTL_CHECK(writeSourceCommit(*store, *info, commits->sourceOf(version.str())));
  }
  CCTL_TRY(const Signatures signatures,
           gatherSignatures(operation, *store, *info, service, hosts, now, dry_run));
  return signedOff(policyForDeployed(inventory, service), store, *info, signatures, now)
      .transform(asReleaseOf(service));
}

Result<ReleaseSource> findRelease(Operation& operation, const ServiceName& service,
                                  const Version& version, bool dry_run, FetchFiles fetch) {
  auto found = bringRelease(operation, service, version, dry_run, fetch);
  if (found || found.error().code != Code::kNotFound) return found;
  return fail(releaseIsNowhere(operation.inventory().applicationOf(service), version));
}

Error releaseIsNowhere(const ServiceName& application, const Version& version) {
  return {
      Code::kNotFound,
      fmt::format("{0} {1} is neither in the local store nor on a reachable host: run 'clusterctl "
                  "release push {0} {1}' on a machine that has it",
                  application, version)};
}

Result<ReleaseSource> offeredRelease(const Inventory& inventory, const ReleaseInfo& info,
                                     const std::vector<std::string>& offered, WallTime now) {
  const auto store = std::make_shared<const release::ReleaseStore>(inventory.releases);
  CCTL_TRY(Signatures all, store->signatures(info));
  for (size_t i = 0; i < offered.size(); ++i)
    if (std::ranges::count(all, offered[i], &release::StoredSignature::text) == 0)
      all.push_back({fmt::format("uploaded signature {}", i + 1), offered[i]});
  CCTL_TRY(const release::SignOffVerdict verdict, judge(inventory, info, all, now));
  CCTL_CHECK(requireSignOff(inventory, info, verdict));
  return signedOff(inventory, store, info, release::worthKeeping(verdict, 0), now);
}

Result<void> recordRelease(registry::Registers& registers, const ServiceName& service,
                           const ReleaseSource& release) {
  using Verdict = ReleaseSource::Verdict;
  const ReleaseInfo& info = release.asStored();
  const Result<void> fixed = fixReleaseDigest(registers, service, info.version, info.digest);
  if (!fixed && fixed.error().code == Code::kRefused && *release.verdict == Verdict::kNone)
    *release.verdict = Verdict::kRefused;
  CCTL_CHECK(fixed);
  *release.verdict = Verdict::kRecorded;
  return release.store ? release.store->finalize(info.service, info.version) : Result<void>();
}

Result<release::SignOffVerdict> judgeSignOff(const Inventory& inventory,
                                             const release::ReleaseStore& store,
                                             const ReleaseInfo& info, WallTime now) {
  CCTL_TRY(const Signatures signatures, store.signatures(info));
  return judge(inventory, info, signatures, now);
}

Result<release::SignOffVerdict> fetchSignOff(Operation& operation, const ReleaseInfo& info,
                                             const std::vector<HostName>& hosts, bool dry_run) {
  const Inventory& inventory = operation.inventory();
  operation.fleet.begin(hosts, Need::kShim);
  HostSignatures all;
  for (const ServiceName& process : inventory.processesOf(info.service)) {
    CCTL_TRY(HostSignatures one, fetchSignatures(operation, process, info, hosts));
    all.found.append_range(one.found);
    all.holders.merge(one.holders);
    all.with_other_content.merge(one.with_other_content);
    all.missed.merge(one.missed);
  }
  if (!hosts.empty() && all.missed.size() == hosts.size())
    return fail(describeHostErrors(all.missed).context("no signatures were fetched"));
  for (const auto& [host, error] : all.missed)
    operation.events.warning(
        host.str(), "its signatures were not fetched: " + withoutHost(host, error.message));
  if (!all.with_other_content.empty())
    operation.events.warning(foldNames(all.with_other_content),
                             fmt::format("{} {} has other content there than in the local store",
                                         info.service, info.version));
  else if (all.holders.empty())
    operation.events.warning("", fmt::format("no reachable host of the cluster {} has {} {}",
                                             inventory.cluster, info.service, info.version));
  const release::ReleaseStore store(inventory.releases);
  const WallTime now = SystemClock().wall();
  CCTL_TRY(const Signatures merged,
           mergeSignatures(inventory, store, info, all.found, now, dry_run));
  return dry_run ? judge(inventory, info, merged, now) : judgeSignOff(inventory, store, info, now);
}

std::string signedOffText(const ReleaseSource& release) {
  if (release.signers.empty()) return "";
  return fmt::format(", signed off by {}", fmt::join(release.signers, ", "));
}

std::string deployCommandFor(const Inventory& inventory, const ServiceName& service) {
  const Manifest* manifest = inventory.findService(service);
  const bool needs_version = manifest == nullptr || (manifest->has_release && !manifest->build &&
                                                     !inventory.isConsulAgent(service));
  return fmt::format("clusterctl deploy {}{}", inventory.applicationOf(service),
                     needs_version ? " VERSION" : "");
}

}  // namespace cctl::ops
