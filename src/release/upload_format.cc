#include "release/upload_format.h"

#include <fcntl.h>
#include <malloc.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <nlohmann/json.hpp>

#include "base/bounded_json.h"
#include "base/file.h"
#include "base/stored_format.h"
#include "model/core/host_paths.h"
#include "model/core/release_tree.h"
#include "release/release_json.h"
#include "release/shared_files.h"

namespace cctl::release {
namespace {

constexpr int kUploadFormat = 1;
constexpr size_t kMostUploadedSignatures = 64;
constexpr uint64_t kUploadBlock = 16U << 10U;

Result<UploadHeader> decodeUploadHeader(const std::string& line) {
  // A real list of files takes about six times the memory of its text.
  constexpr size_t kSpareMemory = 24U << 20U;
  CCTL_TRY(const Json json, parseBoundedJson(line, {.items = kMaxReleaseFiles,
                                                    .memory = kSpareMemory + 8 * line.size()}));
  try {
    CCTL_CHECK(refuseNewerFormat(json, kUploadFormat, "it"));
    CCTL_TRY(ReleaseInfo release, decodeRelease(json.at("release")));
    auto signatures = json.at("signatures").get<std::vector<std::string>>();
    const auto is_long = [](const std::string& text) { return text.size() > kMaxSignatureFile; };
    if (signatures.size() > kMostUploadedSignatures || std::ranges::any_of(signatures, is_long))
      return fail(Code::kBadInput, "expected at most {} signatures of at most {} each",
                  kMostUploadedSignatures, humanSize(kMaxSignatureFile));
    return UploadHeader{std::move(release), std::move(signatures), json.at("files_follow"),
                        json.value("known_files", "")};
  } catch (const Json::exception& error) {
    return fail(Code::kBadInput, "{}", jsonProblem(error));
  }
}

}  // namespace

std::string knownFiles(const ReleaseStore& store, const ReleaseInfo& release) {
  const PreviousVersion previous(store, release.service);
  std::string known;
  for (const FileEntry& file : release.files) known += previous.has(file) ? '1' : '0';
  return !known.contains('1') ? "" : known;
}

Result<ReleaseInfo> withoutKnownFiles(const ReleaseInfo& release, std::string_view known_files) {
  if (known_files.empty()) return release;
  if (known_files.size() != release.files.size() ||
      known_files.find_first_not_of("01") != std::string_view::npos)
    return fail(Code::kBadInput, "`known_files` must have a 0 or a 1 for each file of the release");
  ReleaseInfo rest{.service = release.service,
                   .version = release.version,
                   .digest = release.digest,
                   .files = {},
                   .elf = {}};
  for (size_t i = 0; i < known_files.size(); ++i)
    if (known_files[i] == '0') rest.files.push_back(release.files[i]);
  return rest;
}

Result<uint64_t> uploadSize(const ReleaseInfo& release) {
  uint64_t size = 0;
  for (const FileEntry& file : release.files) {
    if (file.size > kLargestUpload - size)
      return fail(Code::kRefused,
                  "{0} {1} is larger than the {2} that a master accepts; run 'clusterctl release "
                  "push {0} {1}' over SSH",
                  release.service, release.version, humanSize(kLargestUpload));
    size += file.size;
  }
  return size;
}

std::string encodeUploadHeader(const UploadHeader& header) {
  return dumpJson({{"format", kUploadFormat},
                   {"release", encodeRelease(header.release)},
                   {"signatures", header.signatures},
                   {"files_follow", header.files_follow},
                   {"known_files", header.known_files}}) +
         "\n";
}

UploadBytes uploadContent(std::string directory, const ReleaseInfo& release) {
  return [directory = std::move(directory), &release, next = release.files.begin(),
          file = std::make_shared<Fd>(), left = uint64_t{0}]() mutable -> Result<std::string> {
    for (; left == 0; ++next) {
      if (next == release.files.end()) return std::string();
      if (next->isLink()) continue;
      CCTL_TRY(*file,
               openFile(paths::join(directory, next->path), O_RDONLY | O_NOFOLLOW | O_NONBLOCK));
      left = next->size;
    }
    std::string block(std::min(left, kUploadBlock), '\0');
    const ssize_t got = ::read(file->get(), block.data(), block.size());
    if (got < 0) return failErrno(errno, std::prev(next)->path);
    if (got == 0) return fail(Code::kError, "{} changed during the upload", std::prev(next)->path);
    block.resize(static_cast<size_t>(got));
    left -= block.size();
    return block;
  };
}

Result<bool> UploadReader::hasMore() {
  if (pending_.empty()) {
    CCTL_TRY(pending_, source_());
  }
  return !pending_.empty();
}

Result<std::string> UploadReader::readLine(size_t longest) {
  std::string line;
  while (!line.ends_with('\n')) {
    CCTL_TRY(const bool has_more, hasMore());
    if (!has_more) break;
    const size_t size = std::min(pending_.find('\n'), pending_.size() - 1) + 1;
    if (line.size() + size > longest)
      return fail(Code::kBadInput, "a line of the body exceeds {}", humanSize(longest));
    line.append(pending_, 0, size);
    pending_.erase(0, size);
  }
  return line;
}

Result<UploadHeader> UploadReader::readHeader() {
  CCTL_TRY(const std::string line, readLine(kLargestUploadHeader));
  Result<UploadHeader> header = decodeUploadHeader(line);
  ::malloc_trim(0);  // another thread continues, which cannot reuse what the JSON took
  if (!header)
    return fail(Code::kBadInput, "the upload's header is invalid: {}", header.error().message);
  CCTL_CHECK(uploadSize(header->release));
  return header;
}

Result<void> UploadReader::readFile(const FileEntry& file, const std::string& path) {
  CCTL_TRY(const Fd fd, openFile(path, O_WRONLY | O_CREAT | O_EXCL, 0600));
  if (::fchmod(fd.get(), file.mode) != 0) return failErrno(errno, file.path);
  for (uint64_t left = file.size; left > 0;) {
    CCTL_TRY(const bool has_more, hasMore());
    if (!has_more) return fail(Code::kBadInput, "the upload ends within {}", file.path);
    const size_t size = std::min<uint64_t>(left, pending_.size());
    CCTL_CHECK(writeAll(fd.get(), {pending_.data(), size}));
    pending_.erase(0, size);
    left -= size;
  }
  return {};
}

Result<void> UploadReader::readFiles(const ReleaseInfo& release, const std::string& directory) {
  for (const FileEntry& file : release.files) {
    const std::string path = paths::join(directory, file.path);
    CCTL_CHECK(makeDirs(path.substr(0, path.rfind('/'))));
    if (!file.isLink()) CCTL_CHECK(readFile(file, path));
  }
  CCTL_TRY(const bool has_more, hasMore());
  if (has_more) return fail(Code::kBadInput, "the upload continues after its last file");
  return {};
}

}  // namespace cctl::release
