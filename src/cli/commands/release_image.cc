#include "cli/commands/release_image.h"

#include "base/clock.h"
#include "cli/commands/release_secrets.h"
#include "cli/context.h"
#include "cli/format/report.h"
#include "model/core/release_tree.h"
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

std::string shownImageName(const SourceOptions& options) {
  if (options.is_built) return "the build";
  if (options.image == "-") return "the standard input";
  return options.image.substr(options.image.starts_with(kRegistryPrefix) ? kRegistryPrefix.size()
                                                                         : 0);
}

}  // namespace

std::string imageOfManifest(const Inventory& inventory, const ServiceName& service,
                            const Version& version) {
  const Manifest* manifest = inventory.findService(inventory.processesOf(service).front());
  if (manifest == nullptr || manifest->repository.empty()) return "";
  return fmt::format("{}{}:{}", kRegistryPrefix, manifest->repository, version);
}

Result<ListedImage> listImage(Context& context, const release::ReleaseStore& store,
                              const ServiceName& service, const Version& version,
                              const SourceOptions& options) {
  CCTL_TRY(release::ImageOptions image, imageOptionsOf(options, context.cancel()));
  image.version = version.str();
  image.on_warning = [&context](const std::string& text) { context.progress().warning("", text); };
  const std::string name = shownImageName(options);
  context.progress().phase("reading the image from " + name);
  const auto flat =
      std::make_shared<release::FlatImage>(image, release::PreviousVersion(store, service));
  auto files = flat->read(options.image, service);
  if (!files) return fail(files.error().context("nothing was added: " + name));
  CCTL_CHECK(checkImageSecrets(context, *files, options.is_built));
  return ListedImage{{.service = service,
                      .version = version,
                      .digest = releaseDigest(*files),
                      .files = std::move(*files),
                      .elf = {},
                      .added = SystemClock().wall()},
                     flat};
}

Result<release::AddOutcome> addImage(Context& context, const release::ReleaseStore& store,
                                     const ServiceName& service, const Version& version,
                                     const SourceOptions& options, bool dry_run) {
  CCTL_TRY(const ListedImage listed, listImage(context, store, service, version, options));
  const auto fill = [&](const std::string& files) {
    return listed.image->write(listed.release.files, files);
  };
  CCTL_TRY(release::AddOutcome added, store.addListed(listed.release, fill, dry_run));
  if (dry_run) return added;
  if (const auto noted = release::writeProvenance(
          store, added.release,
          {options.image == "-" ? "-" : shownImageName(options), listed.image->digest()});
      !noted)
    added.warnings.push_back("its source was not recorded: " + noted.error().message);
  return added;
}

}  // namespace cctl::cli
