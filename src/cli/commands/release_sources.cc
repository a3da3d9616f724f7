#include "cli/commands/release_sources.h"

#include <algorithm>

#include "base/text.h"
#include "cli/commands/cluster_releases.h"
#include "cli/commands/release_image.h"
#include "ops/artifacts/preflight.h"

namespace cctl::cli {
namespace {

// A dry run adds the release to a temporary store, and only compares it with the real one.
Result<ops::ReleaseSource> releaseFromSource(Context& context, const SourceOptions& from,
                                             AddedRelease* outcome, const ServiceName& name,
                                             const Version& version) {
  const bool dry_run = context.globals().dry_run;
  CCTL_TRY(const Inventory* own, context.inventory());
  if (version.str() == kSystemVersion)
    return fail(Code::kUsage, "{} has `release: none`, so it takes no --from or --image", name);

  const release::ReleaseStore store(own->releases);
  const bool is_stored = store.load(name, version) && !store.isReplaceable(name, version);
  Inventory inventory = *own;
  std::shared_ptr<TempDir> temporary;
  if (dry_run && !is_stored) {
    CCTL_TRY(TempDir directory, TempDir::create("clusterctl-dry-run"));
    temporary = std::make_shared<TempDir>(std::move(directory));
    inventory.releases = temporary->path();
  }
  CCTL_TRY(const release::AddOutcome added,
           addRelease(context, release::ReleaseStore(inventory.releases), name, version, from,
                      dry_run && is_stored));
  context.progress().phase(fmt::format("{} {} {}, with {}", name, version,
                                       added.already ? "is in the store already"
                                       : dry_run     ? "would be added"
                                                     : "is added",
                                       counted(added.release.files.size(), "file")));
  // Adding has just checked every file.
  if (!dry_run && !added.already) {
    Result<ops::ReleaseSource> release =
        ops::offeredRelease(inventory, added.release, {}, SystemClock().wall());
    if (outcome != nullptr && from.image.empty()) {
      outcome->info = added.release;
      if (release) outcome->verdict = release->verdict;
    }
    return release;
  }
  if (!temporary) return obtainRelease(context, name, version);
  CCTL_TRY(ops::ReleaseSource release,
           ops::loadRelease(inventory, name, version, SystemClock().wall()));
  release.open = [temporary, open = release.open](const FileEntry& file) { return open(file); };
  return release;
}

Result<ops::ReleaseSource> releaseFromTag(Context& context, SourceOptions from,
                                          const ServiceName& name, const Version& version) {
  CCTL_TRY(const Inventory* inventory, context.inventory());
  from.image = imageOfManifest(*inventory, name, version);
  if (from.isGiven()) return releaseFromSource(context, from, nullptr, name, version);
  return fail(
      Code::kNotFound,
      "{0} {1} is not in the store; add it with 'clusterctl release add {0} {1} --image IMAGE'",
      name, version);
}

bool lacksProgram(const Inventory& inventory, const ReleaseInfo& release) {
  return std::ranges::any_of(inventory.processesOf(release.service), [&](const ServiceName& one) {
    const Manifest* manifest = inventory.findService(one);
    return manifest != nullptr &&
           !(ops::checkProgram(*manifest, release) && ops::checkHookPrograms(*manifest, release));
  });
}

}  // namespace

ops::ReleaseSources releaseSources(Context& context, const SourceOptions& from,
                                   AddedRelease* outcome) {
  if (context.inMaster()) {
    const ops::ReleaseSource* offered = context.backend()->offeredRelease();
    if (offered == nullptr) return {};
    return {.given = [offered](const ServiceName&, const Version&) { return *offered; }};
  }
  if (from.isGiven())
    return {.given = std::bind_front(releaseFromSource, std::ref(context), from, outcome)};
  return {.image = std::bind_front(releaseFromTag, std::ref(context), from),
          .hosts_add_signatures = false};
}

Error handleRefusedRelease(const Inventory& inventory, const AddedRelease& added, Error error) {
  using Verdict = ops::ReleaseSource::Verdict;
  constexpr Code kRefusals[] = {Code::kRefused, Code::kBadInput, Code::kStalePlan, Code::kUsage};
  if (!added.info || *added.verdict == Verdict::kRecorded ||
      std::ranges::count(kRefusals, error.code) == 0)
    return error;
  const ReleaseInfo& info = *added.info;
  const release::ReleaseStore store(inventory.releases);
  const bool is_content_refused =
      *added.verdict == Verdict::kRefused || lacksProgram(inventory, info);
  // It is not replaceable if somebody has signed it meanwhile.
  if (store.markReplaceable(info.service, info.version) && is_content_refused &&
      store.isReplaceable(info.service, info.version) && store.remove(info.service, info.version))
    error.message +=
        fmt::format("\n{} {} was not kept in the store; `release add` stores it without a deploy",
                    info.service, info.version);
  return error;
}

}  // namespace cctl::cli
