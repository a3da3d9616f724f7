#include "release/image/fetch.h"

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <charconv>
#include <cstdio>
#include <filesystem>
#include <nlohmann/json.hpp>

#include "base/clock.h"
#include "base/digest.h"
#include "base/file.h"
#include "base/json.h"
#include "base/subprocess.h"
#include "base/temp_dir.h"
#include "model/core/utf8.h"
#include "release/decompressor.h"
#include "release/image/docker_login.h"
#include "release/image/saved_archive.h"

namespace cctl::release {
namespace {

constexpr std::chrono::hours kLongestFetch{2};
constexpr std::chrono::seconds kLongestInspection{30};
constexpr int kCancelPollMillis = 100;
constexpr char kLayoutSuffix[] = "-layout";
constexpr std::string_view kRegistryTransport = "docker://";

// skopeo reads an archive several times, so it cannot take a pipe.
Result<void> spoolArchive(int in, const std::string& path, const ImageOptions& options) {
  if (::isatty(in) != 0)
    return fail(Code::kUsage, "it is a terminal; pipe the output of 'docker save' into it");
  CCTL_TRY(const Fd file, openFile(path, O_WRONLY | O_CREAT | O_EXCL, 0600));
  std::string block(256U << 10, '\0');
  for (uint64_t size = 0;;) {
    CCTL_CHECK(checkArchiveProgress(size, options));
    if (pollfd input{in, POLLIN, 0}; ::poll(&input, 1, kCancelPollMillis) <= 0) continue;
    const ssize_t got = ::read(in, block.data(), block.size());
    if (got < 0) return failErrno(errno, "cannot read it");
    if (got == 0) return size > 0 ? Result<void>() : fail(Code::kBadInput, "it is empty");
    CCTL_CHECK(writeAll(file.get(), {block.data(), static_cast<size_t>(got)}));
    size += static_cast<uint64_t>(got);
  }
}

// Debian 12's skopeo cannot read the output of `docker save | gzip`.
Result<void> decompressArchive(const std::string& path, const ImageOptions& options) {
  CCTL_TRY(const Fd compressed, openFile(path, O_RDONLY));
  const auto decompressor = Decompressor::open(compressed.get());
  if (!decompressor) return {};
  ::unlink(path.c_str());
  CCTL_TRY(const Fd file, openFile(path, O_WRONLY | O_CREAT | O_EXCL, 0600));
  for (uint64_t size = 0;;) {
    CCTL_TRY(const std::string_view block, decompressor->next());
    if (block.empty()) return {};
    CCTL_CHECK(checkArchiveProgress(size += block.size(), options));
    CCTL_CHECK(writeAll(file.get(), block));
  }
}

// skopeo refuses a name with both a tag and a digest, where Docker ignores the tag.
std::string registrySource(std::string name) {
  const size_t tag = name.find(':', name.rfind('/') + 1);
  if (const size_t digest = name.find('@'); digest != std::string::npos && tag < digest)
    name.erase(tag, digest - tag);
  return std::string(kRegistryTransport) + name;
}

// `archive` is a free path. skopeo would take a colon in a file's name for the start of a tag.
Result<std::string> skopeoSource(const std::string& source, const std::string& archive,
                                 const ImageOptions& options) {
  if (source.starts_with("oci:") || source.starts_with(kRegistryTransport)) return source;
  std::error_code error;
  if (source == "-") {
    CCTL_CHECK(spoolArchive(STDIN_FILENO, archive, options));
  } else if (std::filesystem::is_regular_file(source, error)) {
    if (::symlink(std::filesystem::canonical(source, error).c_str(), archive.c_str()) != 0)
      return failErrno(errno, archive);
  } else if (isDirectory(source)) {
    return fail(Code::kUsage, "it is a directory; write oci:{0} for an OCI layout, or add a tag",
                source);
  } else if (source.find_first_of("./") == 0 || source.ends_with(".tgz") ||
             (source + ".").contains(".tar.")) {
    CCTL_TRY(const Fd pipe, openFile(source, O_RDONLY | O_NONBLOCK));
    CCTL_CHECK(spoolArchive(pipe.get(), archive, options));
  } else {
    return registrySource(source);
  }
  CCTL_CHECK(decompressArchive(archive, options));
  return chooseSavedImage(archive, archive + kLayoutSuffix, options);
}

// Its last line has the form: time="…" level=fatal msg="…"
std::string skopeoProblem(std::string text) {
  if (const size_t at = text.rfind(" msg=\""); at != std::string::npos) text.erase(0, at + 6);
  std::erase(text, '\\');
  text.erase(text.find_last_not_of("\"\n ") + 1);
  return printable(text, 600);
}

std::string rateLimitAdvice(const std::string& registry) {
  return fmt::format(
      "the rate limit of {0} is reached; try again later, or log in with 'skopeo login {0}', which "
      "raises most limits",
      registry);
}

// After the status 429, skopeo pauses for longer each time, and says so only in its debug log.
// Short pauses are enough for a limit for each second, and no pause for one of hours.
auto watchRateLimit(const std::string& registry, const ImageOptions& options) {
  return [&registry, &options, has_warned = false](std::string_view line) mutable -> Result<void> {
    constexpr std::string_view kPause = ": sleeping for ";
    constexpr int kLongestPauseSeconds = 10;
    const size_t at = line.find(kPause, line.find("Too many requests to "));
    if (at == std::string_view::npos) return {};
    int seconds = 0;
    std::from_chars(line.begin() + at + kPause.size(), line.end(), seconds);
    if (seconds > kLongestPauseSeconds) return fail(Code::kError, "{}", rateLimitAdvice(registry));
    if (!std::exchange(has_warned, true) && options.on_warning)
      options.on_warning(fmt::format("the rate limit of {} is reached; trying again", registry));
    return {};
  };
}

// `registry` is empty for a local source.
std::string skopeoAdvice(const std::string& problem, const std::string& registry) {
  const auto mentions = [&](const char* text) { return problem.contains(text); };
  if (registry.empty()) return "";
  if (mentions("HTTP response to HTTPS client"))
    return fmt::format(
        "; to use this registry without TLS, add these lines to "
        "~/.config/containers/registries.conf:\n[[registry]]\nlocation = \"{}\"\ninsecure = true",
        registry);
  if (mentions("toomanyrequests") || mentions("too many requests") || mentions("Too Many Requests"))
    return "; " + rateLimitAdvice(registry);
  return mentions("unauthorized") ? fmt::format("; log in with 'skopeo login {}'", registry) : "";
}

// Returns its output. `argv` ends with options, `from` follows, and then `to` unless it is empty.
Result<std::string> runSkopeo(std::vector<std::string> argv, const std::string& from,
                              const std::string& to, Millis longest, const ImageOptions& options) {
  const CancelToken* const cancel = options.cancel;
  const std::string registry = from.starts_with(kRegistryTransport)
                                   ? registryOfImage(from.substr(kRegistryTransport.size()))
                                   : "";
  // A public image needs no login, so a store that fails matters only if skopeo fails too.
  const Result<std::string> login =
      registry.empty() ? std::string() : storedDockerLogin(registry, cancel);
  std::optional<TempDir> secrets;
  if (login && !login->empty()) {
    CCTL_TRY(TempDir dir, TempDir::create("clusterctl-login"));
    const std::string file = secrets.emplace(std::move(dir)).path() + "/auth.json";
    CCTL_CHECK(replaceFile(file, *login, 0600, Sync::kNo));
    argv.push_back("--authfile=" + file);
  }
  argv.push_back(from);
  if (!to.empty()) argv.push_back(to);
  if (!registry.empty()) argv.insert(argv.begin() + 1, "--debug");
  auto ran = runSubprocess(
      {.argv = std::move(argv), .input = "", .on_error_line = watchRateLimit(registry, options)},
      Deadline::in(longest), cancel);
  if (cancel != nullptr && cancel->cancelled()) return fail(Code::kCancelled, "interrupted");
  if (!ran && ran.error().code == Code::kNotFound)
    return fail(Code::kError, "this machine has no skopeo: install the package skopeo");
  if (!ran) return fail(ran.error());
  if (ran->exit_status == 0) return std::move(ran->out);
  const std::string problem = skopeoProblem(ran->err);
  return fail(registry.empty() ? Code::kBadInput : Code::kError, "skopeo failed: {}{}{}", problem,
              login ? "" : "; Docker's credsStore gave no login: " + login.error().message,
              skopeoAdvice(problem, registry));
}

Result<std::string> hexDigestOf(const std::string& digest) {
  if (!digest.starts_with("sha256:") || !isSha256Hex(digest.substr(7)))
    return fail(Code::kBadInput, "\"{}\" is not a SHA-256 digest", printable(digest));
  return digest.substr(7);
}

// Returns the manifest's digest.
Result<std::string> copyIntoCache(const std::string& from, const LayerCache& cache,
                                  const ImageOptions& options) {
  const std::string dir = cache.scratch() + "/" + randomHex(8);
  const std::vector<std::string> copy = {
      "skopeo",
      "--tmpdir=" + cache.scratch(),
      "--override-os=linux",
      fmt::format("--override-arch={}", options.architecture.name),
      "copy",
      "--quiet",
      "--retry-times=2"};
  // Without --preserve-digests, skopeo compresses layers, and drops HEALTHCHECK from the config.
  std::vector<std::string> sharing = copy;
  sharing.insert(sharing.end(),
                 {"--preserve-digests", "--remove-signatures", "--digestfile=" + dir + ".digest",
                  "--dest-shared-blob-dir=" + cache.directory()});
  auto shared = runSkopeo(sharing, from, "oci:" + dir, kLongestFetch, options);
  // Retries with amd64/v2 (CPUs since 2009), which may be the only variant in the image's index.
  if (!shared && std::string_view(options.architecture.name) == "amd64" &&
      shared.error().message.contains("no image found")) {
    sharing.insert(sharing.begin() + 1, "--override-variant=v2");
    if (auto newer = runSkopeo(sharing, from, "oci:" + dir, kLongestFetch, options))
      shared = std::move(newer);
  }
  if (shared) return readFile(dir + ".digest").and_then(hexDigestOf);
  if (!shared.error().message.contains("unknown flag")) return fail(shared.error());

  // Before version 1.6, skopeo must copy every layer.
  CCTL_CHECK(runSkopeo(copy, from, "dir:" + dir, kLongestFetch, options));
  CCTL_TRY(std::string manifest, sha256HexOfFile(dir + "/manifest.json"));
  CCTL_TRY(const std::vector<std::string> names, listDir(dir));
  for (const std::string& name : names) {
    const std::string blob = cache.blobPath(name == "manifest.json" ? manifest : name);
    if (::rename(fmt::format("{}/{}", dir, name).c_str(), blob.c_str()) != 0)
      return failErrno(errno, blob);
  }
  return manifest;
}

// skopeo makes up the manifest for the output of `docker save`. Docker shows the config's digest.
Result<FetchedImage> readFetched(const LayerCache& cache, const std::string& digest,
                                 bool has_own_manifest) try {
  const auto read = [&](const std::string& blob) {
    return readFile(cache.blobPath(blob), kMaxImageConfig).and_then(parseJson);
  };
  CCTL_TRY(const Json manifest, read(digest));
  const auto config_digest = manifest.at("config").at("digest").get<std::string>();
  CCTL_TRY(const Json config, hexDigestOf(config_digest).and_then(read));
  FetchedImage image{.manifest = digest,
                     .digest = has_own_manifest ? "sha256:" + digest : config_digest,
                     .platform = config.value("os", "") + "/" + config.value("architecture", ""),
                     .config = dumpJson(config.value("config", Json::object()))};
  for (const Json& layer : manifest.at("layers")) {
    CCTL_TRY(image.layers.emplace_back(), hexDigestOf(layer.at("digest").get<std::string>()));
  }
  if (image.layers.empty() || image.layers.size() != config.at("rootfs").at("diff_ids").size())
    return fail(Code::kBadInput, "layers are missing");
  return image;
} catch (const Json::exception& error) {
  return fail(Code::kBadInput, "{}", jsonProblem(error));
}

}  // namespace

Result<void> checkArchiveProgress(uint64_t size, const ImageOptions& options) {
  if (options.cancel != nullptr && options.cancel->cancelled())
    return fail(Code::kCancelled, "interrupted");
  if (size <= options.max_size) return {};
  return fail(Code::kBadInput, "it is larger than {}; raise --max-size",
              humanSize(options.max_size));
}

Result<ImageConfig> fetchImageConfig(const std::string& name, const CancelToken& cancel) {
  CCTL_TRY(const Json json,
           runSkopeo({"skopeo", "--override-os=linux", "inspect", "--config", "--raw"},
                     registrySource(name), "", kLongestInspection, {.cancel = &cancel})
               .and_then(parseJson));
  return parseImageConfig(json.contains("config") ? dumpJson(json.at("config")) : "{}");
}

Result<std::string> openImageSource(const std::string& source, const std::string& scratch,
                                    const ImageOptions& options) {
  const std::string archive = scratch + "/archive";
  CCTL_TRY(std::string from, skopeoSource(source, archive, options));
  if (from.starts_with("oci:")) ::unlink(archive.c_str());  // to save space
  return from;
}

Result<FetchedImage> fetchImage(const std::string& from, const LayerCache& cache,
                                const ImageOptions& options) {
  CCTL_TRY(const std::string manifest, copyIntoCache(from, cache, options));
  Result<FetchedImage> image = readFetched(cache, manifest, !from.starts_with("docker-archive:"));
  if (!image)
    return fail(Code::kBadInput, "it is damaged, or not a container image: {}",
                image.error().message);
  // skopeo checks this only if it has a choice.
  if (image->platform != fmt::format("linux/{}", options.architecture.name))
    return fail(Code::kBadInput,
                "it is for {}, not linux/{}; build it for the hosts, or name theirs with --arch",
                printable(image->platform), options.architecture.name);
  CCTL_CHECK(parseImageConfig(image->config));
  return image;
}

}  // namespace cctl::release
