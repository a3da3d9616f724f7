#include "cli/repository/commit_build.h"

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/digest.h"
#include "base/file.h"
#include "base/temp_dir.h"
#include "cli/commands/release_add.h"
#include "cli/exit_codes.h"
#include "cli/format/report.h"
#include "cli/repository/build_variables.h"
#include "cli/repository/builders.h"
#include "cli/repository/built_service.h"
#include "cli/repository/procfile.h"
#include "cli/repository/worker_advice.h"
#include "model/parse/disk_files.h"
#include "model/parse/load.h"
#include "ops/artifacts/source_commit.h"
#include "release/automatic_builds.h"
#include "release/tree_check.h"

namespace cctl::cli {
namespace {

constexpr size_t kMostNamedFiles = 10;

// An environment with a mistake may still hold secrets. Other tools have a cluster.yaml too.
bool looksLikeInventory(const std::string& settings) {
  const auto has = [text = "\n" + settings](const char* key) {
    return text.contains(fmt::format("\n{}:", key));
  };
  return has("cluster") && (has("hosts") || has("extends"));
}

// The environments beside the inventory count too, so that all of them build the same files.
std::vector<std::string> directoriesToSkip(const Inventory& inventory) {
  std::vector<std::string> skipped = inventory.directories;
  skipped.push_back(inventory.releases);
  const std::string parent = inventory.directory + "/../";
  for (const std::string& name : DiskFiles().listFolders(parent)) {
    const auto settings = DiskFiles().read(parent + name + "/cluster.yaml");
    if (!settings) continue;
    if (const auto other = loadInventoryOrError(DiskFiles(), parent + name))
      skipped.append_range(other->directories);
    else if (looksLikeInventory(*settings))
      skipped.push_back(parent + name);
  }
  return skipped;
}

// A corrected `build` gives a new version. The "g" keeps a hash of digits from looking like a
// number.
Version versionOfBuild(const WorkTree& tree, const BuildSettings& settings) {
  const Json inputs = Json::array({tree.context.string(), settings.run, settings.output,
                                   settings.dockerfile, settings.options, settings.arch});
  return Version(fmt::format("g{:.12}-{:.6}", tree.head.id, sha256Hex(dumpJson(inputs))));
}

ops::ProcfileUse readProcfileUse(const Inventory& inventory, const ServiceName& application,
                                 const WorkTree& tree) {
  const Procfile procfile = DiskFiles()
                                .read(tree.top / tree.context / "Procfile")
                                .and_then(parseProcfile)
                                .value_or(Procfile());
  return compareProcfile(procfile, inventory, application);
}

Result<SourceOptions> buildIn(const std::filesystem::path& scratch, const CommitBuild& build,
                              const CancelToken& cancel) {
  const BuildSettings& settings = build.settings;
  const std::filesystem::path top = scratch / "source";
  const std::filesystem::path directory = top / build.tree.context;
  const auto require = [&](const char* key, const std::string& path,
                           const char* lack) -> Result<void> {
    if (!liesIn(directory / path, top))
      return fail(Code::kBadInput, "build.{}: {} is outside the repository", key, path);
    if (cctl::exists((directory / path).string())) return {};
    return fail(Code::kBadInput, "build.{}: {} {}", key, path, lack);
  };
  CCTL_CHECK(exportCommit(build.tree, top, cancel));
  if (!isDirectory(directory))
    return fail(Code::kBadInput, "build.context: {} has no committed file outside the inventory",
                build.tree.context.string());
  const BuildShell shell{
      directory,
      {"CLUSTERCTL_VERSION=" + build.version.str(), "CLUSTERCTL_COMMIT=" + build.tree.head.id,
       "CLUSTERCTL_ARCH=" + settings.arch},
      cancel};
  SourceOptions result;
  result.is_built = true;
  if (settings.dockerfile.empty()) {
    if (!settings.run.empty()) CCTL_CHECK(shell.run("build.run", {"sh", "-ec", settings.run}));
    CCTL_CHECK(require("output", settings.output, "does not exist after the build"));
    result.source = directory / settings.output;
  } else {
    CCTL_CHECK(require("dockerfile", settings.dockerfile, "is not committed"));
    result.image = scratch / "image.tar";
    result.architecture = settings.arch;
    CCTL_CHECK(buildImage(shell, build.application, settings, result.image));
  }
  return result;
}

Result<void> checkStoredCommit(const CommitBuild& build) {
  CCTL_TRY(const ReleaseInfo stored, build.store.load(build.application, build.version));
  const auto source = ops::readSourceCommit(build.store, stored);
  if (source && source->id == build.tree.head.id && !source->uncommitted) return {};
  return fail(Code::kRefused,
              "{} {} is in the store already, but not from this commit; name a new version",
              build.application, build.version);
}

Result<int> runReleaseBuild(Context& context, std::string service, const std::string& version) {
  if (service.empty()) {
    CCTL_TRY(service, chooseBuiltService(context));
  }
  CCTL_TRY(CommitBuild build, planBuild(context, ServiceName(service)));
  if (!version.empty()) {
    CCTL_TRY(build.version, asUsage(parseVersion(version)));
    if (build.isStored()) CCTL_CHECK(checkStoredCommit(build));
  }
  const bool already = build.isStored();
  const bool dry_run = context.globals().dry_run;
  if (already) warnOfBuildVariables(context, build);
  if (already && !dry_run)
    CCTL_CHECK(release::unmarkAutomatic(build.store, build.application, build.version));
  if (already || dry_run)
    context.progress().phase(fmt::format("{} {} {}", build.application, build.version,
                                         already ? "is in the store already" : "would be built"));
  else
    CCTL_CHECK(runBuild(context, build));
  context.printEither({{"format", 1},
                       {"service", build.application.str()},
                       {"version", build.version.str()},
                       {"already", already},
                       {"dry_run", dry_run}},
                      build.version.str() + "\n");
  return kExitOk;
}

}  // namespace

bool CommitBuild::isStored() const {
  return isDirectory(store.filesDirectory(application, version));
}

const BuildSettings* buildSettingsOf(const Inventory& inventory, const ServiceName& name) {
  const Manifest* manifest = inventory.findService(inventory.processesOf(name).front());
  return manifest != nullptr && manifest->build ? &*manifest->build : nullptr;
}

bool isVersionOfCommit(const Version& version) {
  std::string shape = version.str();
  std::ranges::replace_if(shape, [](unsigned char c) { return std::isxdigit(c) != 0; }, '0');
  return shape == "g000000000000-000000";
}

Result<CommitBuild> planBuild(Context& context, const ServiceName& name) {
  if (context.inMaster())
    return fail(Code::kUsage,
                "VERSION is required, because a master never builds; run the command in the "
                "repository of {}",
                name);
  CCTL_TRY(const Inventory* inventory, context.inventory());
  CCTL_CHECK(inventory->processes(name.str()));
  const BuildSettings* settings = buildSettingsOf(*inventory, name);
  if (settings == nullptr)
    return fail(
        Code::kUsage,
        "the manifest of {} has no `build`; add one like `build: {{run: make, output: dist}}`",
        name);
  CCTL_TRY(const WorkTree tree,
           readWorkTree(directoryToBuild(*inventory, *settings, context.cancel()),
                        directoriesToSkip(*inventory), context.cancel()));
  if (!tree.changed.empty())
    return fail(Code::kRefused,
                "{}: nothing was built, because these files have uncommitted changes: {}; commit "
                "or stash them, or for a submodule run 'git submodule update'",
                name, release::firstFew(tree.changed, kMostNamedFiles));
  if (!tree.untracked.empty())
    context.progress().warning(name.str(), "untracked files are not part of the release: " +
                                               release::firstFew(tree.untracked, kMostNamedFiles));
  const ServiceName application = inventory->applicationOf(name);
  const ops::ProcfileUse procfile = readProcfileUse(*inventory, application, tree);
  if (!procfile.unused.empty())
    context.progress().warning(
        application.str(),
        fmt::format("the manifest lacks these commands of the Procfile, so they do not run: {}; "
                    "copy them into the manifest, or delete them{}",
                    fmt::join(procfile.unused, ", "),
                    adviseOnNewWorkers({DiskFiles(), (tree.top / tree.context).string()},
                                       *inventory, application, procfile.unused)));
  const BuildSettings whole = withBundledVariables(*inventory, name);
  return CommitBuild{application,
                     versionOfBuild(tree, whole),
                     whole,
                     tree,
                     release::ReleaseStore(inventory->releases),
                     procfile};
}

Result<void> runBuild(Context& context, const CommitBuild& build) {
  CCTL_TRY(const Inventory* inventory, context.inventory());
  ops::GitCommit source = build.tree.head;
  source.bundled = findBundledValues(context, *inventory, build);
  CCTL_TRY(const TempDir scratch, TempDir::create("clusterctl-build"));
  context.progress().phase(fmt::format("building {} {}", build.application, build.version));
  context.progress().pause(true);
  std::error_code ignored;
  const Result<SourceOptions> output =
      buildIn(std::filesystem::absolute(scratch.path(), ignored), build, context.cancel());
  context.progress().pause(false);
  if (!output)
    return fail(output.error().context(fmt::format("{} was not built", build.application)));
  const auto added =
      addRelease(context, build.store, build.application, build.version, *output, false);
  if (added) {
    CCTL_CHECK(recordBuildVariables(build));
    return ops::writeSourceCommit(build.store, added->release, source);
  }
  // Another command with the same store may have built this commit meanwhile.
  if (build.version == versionOfBuild(build.tree, build.settings) && build.isStored()) return {};
  return fail(added.error());
}

bool hasOtherBuildSettings(const Inventory& inventory, const ServiceName& name,
                           const Version& version, const CancelToken& cancel) {
  const BuildSettings* settings = buildSettingsOf(inventory, name);
  if (settings == nullptr || !isVersionOfCommit(version)) return false;
  auto tree =
      readWorkTree(fmt::format("{}/../{}", inventory.directory, settings->context), {}, cancel);
  if (!tree) return false;
  tree->head.id = version.str().substr(1);
  return versionOfBuild(*tree, withBundledVariables(inventory, name)) != version;
}

Run defineReleaseBuild(CLI::App& app) {
  auto service = std::make_shared<std::string>();
  auto version = std::make_shared<std::string>();
  app.add_option("SERVICE", *service);
  app.add_option("VERSION", *version);
  return [=](Context& context) { return runReleaseBuild(context, *service, *version); };
}

}  // namespace cctl::cli
