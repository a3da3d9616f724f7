#include "cli/commands/release_image.h"

#include "base/clock.h"
#include "base/temp_dir.h"
#include "cli/commands/release_secrets.h"
#include "cli/context.h"
#include "cli/format/report.h"
#include "release/image/flatten.h"
#include "release/image/provenance.h"
#include "release/unpack.h"

namespace cctl::cli {
namespace {

constexpr std::string_view kRegistryPrefix = "docker://";

Result<release::ImageOptions> imageOptionsOf(const SourceOptions& given,
                                             const CancelToken& cancel) {
  release::ImageOptions options{.max_size = release::kDefaultUnpackLimit, .cancel = &cancel};
  if (!given.max_size.empty()) {
    CCTL_TRY(options.max_size, asUsage(parseSize(given.max_size)));
  }
  if (given.architecture.empty()) return options;
  for (const ImageArchitecture& one : kImageArchitectures) {
    options.architecture = one;
    if (given.architecture == one.name || given.architecture == one.machine) return options;
  }
  return fail(Code::kUsage, "--arch: expected amd64 or arm64");
}

}  // namespace

std::string imageOfManifest(const Inventory& inventory, const ServiceName& service,
                            const Version& version) {
  const Manifest* manifest = inventory.findService(inventory.processesOf(service).front());
  if (manifest == nullptr || manifest->repository.empty()) return "";
  return fmt::format("{}{}:{}", kRegistryPrefix, manifest->repository, version);
}

Result<release::AddOutcome> addImage(Context& context, const release::ReleaseStore& store,
                                     const ServiceName& service, const Version& version,
                                     const SourceOptions& options, bool dry_run) {
  CCTL_TRY(release::ImageOptions image, imageOptionsOf(options, context.cancel()));
  image.version = version.str();
  std::string name = options.image == "-" ? "the standard input" : options.image;
  if (name.starts_with(kRegistryPrefix)) name.erase(0, kRegistryPrefix.size());
  if (options.is_built) name = "the build";
  context.progress().phase("reading the image from " + name);

  CCTL_TRY(const TempDir scratch, TempDir::create("clusterctl-image"));
  const std::string files = scratch.path() + "/files";
  const auto copy = release::fetchImage(options.image, scratch.path(), image);
  const auto flattened = copy.and_then(
      [&](const auto& fetched) { return release::flattenImage(fetched.dir, files, image); });
  if (!flattened) return fail(flattened.error().context("nothing was added: " + name));
  CCTL_TRY(release::AddOutcome added,
           store.add(service, version, files,
                     {.added = SystemClock().wall(),
                      .cancel = &context.cancel(),
                      .dry_run = dry_run,
                      .check = std::bind_front(warnOfImageSecrets, std::ref(context))}));
  if (dry_run) return added;
  if (const auto noted = release::writeProvenance(
          store, added.release, {options.image == "-" ? "-" : name, copy->digest});
      !noted)
    added.warnings.push_back("its source was not recorded: " + noted.error().message);
  return added;
}

}  // namespace cctl::cli
