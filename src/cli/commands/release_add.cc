#include "cli/commands/release_add.h"

#include <fcntl.h>

#include <CLI/CLI.hpp>

#include "base/digest.h"
#include "base/file.h"
#include "base/temp_dir.h"
#include "base/text.h"
#include "base/url.h"
#include "cli/commands/release_image.h"
#include "cli/commands/release_secrets.h"
#include "cli/format/report.h"
#include "http/download.h"
#include "model/core/private_paths.h"
#include "ops/artifacts/source_commit.h"
#include "ops/checkout/git.h"
#include "release/needs.h"
#include "release/unpack.h"

namespace cctl::cli {
namespace {

constexpr std::chrono::hours kLongestDownload{1};

bool isUrlSource(const std::string& source) {
  return source.starts_with("https://") || source.starts_with("http://");
}

// The last part of the URL's path.
std::string fileNameOfUrl(const std::string& url) {
  const std::string path = url.substr(0, url.find_first_of("?#"));
  const std::string name = percentDecoded(path.substr(path.rfind('/') + 1)).value_or("");
  const bool is_usable = name.find_first_not_of('.') != std::string::npos && !name.contains('/');
  return is_usable ? name : "download";
}

Result<void> downloadTo(Context& context, const std::string& url, const std::string& path,
                        uint64_t most) {
  context.progress().phase("downloading " + fileNameOfUrl(url));
  CCTL_TRY(const Fd file, openFile(path, O_WRONLY | O_CREAT | O_EXCL, 0644));
  uint64_t size = 0;
  const auto store = [&](std::string_view bytes) -> Result<void> {
    size += bytes.size();
    if (size > most)
      return fail(Code::kBadInput, "it is larger than {}; raise --max-size", humanSize(most));
    return writeAll(file.get(), bytes);
  };
  return http::download(url, store, Deadline::in(kLongestDownload), &context.cancel())
      .transform_error([](const Error& error) { return error.context("the download failed"); });
}

Result<void> checkSourceOptions(const SourceOptions& options) {
  if (!options.sha256.empty() && !isSha256Hex(http::lowerCase(options.sha256)))
    return fail(Code::kUsage, "--sha256: expected 64 hexadecimal digits");
  if (options.source.starts_with("http://"))
    return fail(Code::kUsage, "a release is downloaded only over HTTPS");
  if (isUrlSource(options.source) && options.sha256.empty())
    return fail(Code::kUsage, "a URL needs --sha256, with the checksum of the file");
  if (!options.sha256.empty() && isDirectory(options.source))
    return fail(Code::kUsage, "--sha256 checks a file, but {} is a directory", options.source);
  if (options.strip_components > 0 && !options.unpack)
    return fail(Code::kUsage, "--strip-components is only for an archive that is unpacked");
  if (!options.max_size.empty() && !options.unpack && !isUrlSource(options.source))
    return fail(Code::kUsage, "--max-size is only for a URL, or an archive that is unpacked");
  return {};
}

Result<void> checkChecksum(const std::string& path, const std::string& expected) {
  if (expected.empty()) return {};
  CCTL_TRY(const std::string actual, sha256HexOfFile(path));
  if (actual == http::lowerCase(expected)) return {};
  return fail(Code::kRefused, "nothing was added: the file's SHA-256 is {}, not {}", actual,
              expected);
}

// Messages name the source, and not a temporary copy of it.
Error withSourceName(Error error, const std::string& copy, const std::string& name) {
  if (error.message.starts_with(copy)) error.message.replace(0, copy.size(), name);
  return error;
}

}  // namespace

std::vector<CLI::Option*> addSourceOptions(CLI::App& app, CLI::Option* source,
                                           SourceOptions& options) {
  return {
      app.add_option("--image", options.image)->excludes(source),
      app.add_option("--arch", options.architecture)->excludes(source),
      app.add_option("--strip-components", options.strip_components)->needs(source),
      app.add_option("--max-size", options.max_size),
      app.add_option("--sha256", options.sha256)->needs(source),
      app.add_option("--exclude", options.patterns.exclude)->allow_extra_args(false)->needs(source),
      app.add_option("--executable", options.patterns.executable)
          ->allow_extra_args(false)
          ->needs(source)};
}

bool namesArchive(const std::string& source) {
  return isUrlSource(source) ? release::hasArchiveSuffix(fileNameOfUrl(source))
                             : release::hasArchiveSuffix(source) && !isDirectory(source);
}

Result<release::AddOutcome> addRelease(Context& context, const release::ReleaseStore& store,
                                       const ServiceName& service, const Version& version,
                                       const SourceOptions& options, bool dry_run) {
  if (!options.image.empty()) return addImage(context, store, service, version, options, dry_run);
  CCTL_CHECK(checkSourceOptions(options));
  release::UnpackOptions unpack{release::kDefaultUnpackLimit, options.strip_components,
                                &context.cancel()};
  if (!options.max_size.empty()) {
    CCTL_TRY(unpack.max_size, asUsage(parseSize(options.max_size)));
  }
  const bool is_url = isUrlSource(options.source);
  std::string name = is_url ? fileNameOfUrl(options.source) : options.source;
  if (options.is_built) name = "build.output";
  std::string path = options.source;
  std::optional<TempDir> downloaded;
  std::optional<TempDir> content;
  if (is_url) {
    CCTL_TRY(TempDir directory, TempDir::create("clusterctl-download"));
    path = downloaded.emplace(std::move(directory)).path() + "/" + name;
    CCTL_CHECK(downloadTo(context, options.source, path, unpack.max_size));
  }
  CCTL_CHECK(checkChecksum(path, options.sha256));
  std::vector<std::string> warnings;
  if (options.unpack) {
    CCTL_TRY(TempDir directory, TempDir::create("clusterctl-unpack"));
    const auto unpacked = release::unpackArchive(path, directory.path(), unpack);
    if (!unpacked) return fail(withSourceName(unpacked.error(), path, name));
    path = content.emplace(std::move(directory)).path();
    if (!unpacked->unlike_tar.empty()) warnings.push_back(unpacked->unlike_tar);
    if (unpacked->mac_metadata_files > 0)
      warnings.push_back(fmt::format("skipped {} with macOS metadata (._NAME) in {}",
                                     counted(unpacked->mac_metadata_files, "file"), name));
  } else if (!options.is_built && namesArchive(options.source)) {
    warnings.push_back(fmt::format(
        "{0} is added as a single file; to add its content instead, run 'clusterctl release rm {1} "
        "{2}' and add it with --unpack",
        name, service, version));
  }
  const auto check = [&](release::SourceTree& tree) {
    const bool is_stored =
        exists(store.filesDirectory(service, version)) && !store.isReplaceable(service, version);
    return checkReleaseSecrets(context, tree, is_stored, options.is_built);
  };
  const auto commit = ops::gitCommitOf(options.source, &context.cancel());
  // `store` may be a temporary one.
  CCTL_TRY(const Inventory* inventory, context.inventory());
  const auto patterns =
      release::ReleaseStore(inventory->releases).excludeFrom(path, options.patterns);
  auto added = store.add(service, version, path,
                         {SystemClock().wall(), &context.cancel(), dry_run, patterns, check});
  if (!added) return fail(withSourceName(added.error(), path, name));
  if (commit && !options.is_built && !dry_run && !added->already)
    CCTL_CHECK(ops::writeSourceCommit(store, added->release, *commit));
  added->warnings.insert(added->warnings.end(), warnings.begin(), warnings.end());
  if (!added->release.private_paths.empty())
    added->warnings.push_back(describePrivatePaths(added->release.private_paths));
  // Every commit of a Python or Node application would get it.
  if (options.is_built) std::erase(added->warnings, release::kNoExecutableWarning);
  for (const std::string& warning : added->warnings) context.progress().warning("", warning);
  // No warning, because a deploy checks these libraries on each host.
  if (const std::string linkage = release::describeLinkage(added->release);
      context.globals().verbose > 0 && !linkage.empty())
    context.progress().step("", linkage);
  return added;
}

}  // namespace cctl::cli
