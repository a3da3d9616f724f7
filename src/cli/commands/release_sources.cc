#include "cli/commands/release_sources.h"

#include <algorithm>

#include "base/text.h"
#include "cli/commands/cluster_releases.h"
#include "cli/commands/release_image.h"

namespace cctl::cli {
namespace {

// A dry run adds the release to a temporary store, and only compares it with the real one.
Result<ops::ReleaseSource> releaseFromSource(Context& context, const SourceOptions& from,
                                             std::atomic<bool>* has_added, const ServiceName& name,
                                             const Version& version) {
  const bool dry_run = context.globals().dry_run;
  CCTL_TRY(const Inventory* own, context.inventory());
  if (version.str() == kSystemVersion)
    return fail(Code::kUsage, "{} has `release: none`, so it takes no --from or --image", name);

  const bool is_stored = release::ReleaseStore(own->releases).load(name, version).has_value();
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
    if (has_added != nullptr && from.image.empty()) *has_added = true;
    return ops::offeredRelease(inventory, added.release, {}, SystemClock().wall());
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

}  // namespace

ops::ReleaseSources releaseSources(Context& context, const SourceOptions& from,
                                   std::atomic<bool>* has_added) {
  if (context.inMaster()) {
    const ops::ReleaseSource* offered = context.backend()->offeredRelease();
    if (offered == nullptr) return {};
    return {.given = [offered](const ServiceName&, const Version&) { return *offered; }};
  }
  if (from.isGiven())
    return {.given = std::bind_front(releaseFromSource, std::ref(context), from, has_added)};
  return {.image = std::bind_front(releaseFromTag, std::ref(context), from),
          .hosts_add_signatures = false};
}

Error discardRefusedRelease(const Inventory& inventory, const ServiceName& service,
                            const Version& version, Error error) {
  constexpr Code kRefusals[] = {Code::kRefused, Code::kBadInput, Code::kStalePlan, Code::kUsage};
  if (std::ranges::count(kRefusals, error.code) == 0) return error;
  const ServiceName application = inventory.applicationOf(service);
  const release::ReleaseStore store(inventory.releases);
  // Somebody may have signed it meanwhile.
  const auto signatures = store.load(application, version).and_then([&](const ReleaseInfo& info) {
    return store.signatures(info);
  });
  if (signatures && signatures->empty() && store.remove(application, version))
    error.message +=
        fmt::format("\n{} {} was not kept in the store; `release add` stores it without a deploy",
                    application, version);
  return error;
}

}  // namespace cctl::cli
