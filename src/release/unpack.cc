#include "release/unpack.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <map>
#include <set>

#include "base/clock.h"
#include "base/file.h"
#include "model/core/host_paths.h"
#include "model/core/release_tree.h"
#include "model/core/utf8.h"
#include "release/archive_reader.h"

namespace cctl::release {
namespace {

constexpr size_t kMaxArchiveEntries = 2 * kMaxReleaseFiles;  // directories count too

// macOS keeps the extended attributes of NAME in the AppleDouble file ._NAME (RFC 1740).
bool isMacMetadata(std::string_view name, std::string_view content) {
  return name.substr(name.rfind('/') + 1).starts_with("._") &&
         content.starts_with(std::string_view("\0\5\26\7", 4));
}

// The path below the directory. Empty for the top, and for an entry that `strip` removes.
Result<std::string> entryPath(std::string_view name, size_t strip) {
  std::string path;
  for (std::string_view rest = name; !rest.empty();) {
    const std::string_view part = rest.substr(0, rest.find('/'));
    rest.remove_prefix(std::min(part.size() + 1, rest.size()));
    if (name.front() == '/' || part == "..")
      return fail(Code::kBadInput,
                  "the entry \"{}\" leads out of the release: create the archive with relative "
                  "paths that have no \"..\"",
                  printable(name));
    if (part.empty() || part == ".") continue;
    if (strip > 0)
      --strip;
    else
      path += (path.empty() ? "" : "/") + std::string(part);
  }
  if (!path.empty()) CCTL_CHECK(checkReleasePath(path));
  return path;
}

// tar counts "." as a component.
std::string strippedByTar(std::string_view name, size_t strip) {
  for (; strip > 0 && !name.empty(); --strip)
    name.remove_prefix(std::min(name.find_first_not_of('/', name.find('/')), name.size()));
  return entryPath(name, 0).value_or("");
}

// Symbolic links are created after all files and directories, so no write can follow one.
class Unpacker {
 public:
  Unpacker(ArchiveReader& reader, std::string directory, const UnpackOptions& options)
      : reader_(reader), directory_(std::move(directory)), options_(options) {}

  Result<Unpacked> run() {
    for (size_t count = 0;; ++count) {
      CCTL_TRY(const std::optional<ArchiveEntry> entry, reader_.next());
      if (!entry) break;
      if (count == kMaxArchiveEntries)
        return fail(Code::kBadInput, "it has more than {} entries", kMaxArchiveEntries);
      CCTL_CHECK(checkCancelled());
      CCTL_CHECK(extract(*entry));
    }
    CCTL_CHECK(reader_.verify([this](size_t padding) { return charge(padding); }));
    CCTL_CHECK(createLinks());
    return Unpacked{mac_metadata_.size(), unlike_tar_};
  }

 private:
  using Kind = ArchiveEntry::Kind;

  Result<void> checkCancelled() const {
    if (options_.cancel != nullptr && options_.cancel->cancelled())
      return fail(Code::kCancelled, "interrupted");
    return {};
  }

  Result<void> charge(uint64_t bytes) {
    size_ += bytes;
    if (size_ <= options_.max_size) return checkCancelled();
    return fail(Code::kBadInput, "its content is larger than {}; raise the limit with --max-size",
                humanSize(options_.max_size));
  }

  Result<void> extract(const ArchiveEntry& entry) {
    CCTL_TRY(const std::string path, entryPath(entry.name, options_.strip_components));
    if (entry.kind == Kind::kDirectory) {
      // The Finder's zip files repeat the directories below __MACOSX, for the metadata.
      if (path.empty() || entry.name.starts_with("__MACOSX/")) return {};
      return makeDirs(paths::join(directory_, path));
    }
    CCTL_TRY(const std::string_view start,
             entry.kind == Kind::kFile ? reader_.read() : std::string_view());
    if (isMacMetadata(entry.name, start) ||
        (entry.kind == Kind::kHardLink && mac_metadata_.contains(entry.target))) {
      mac_metadata_.insert(entry.name);
      return copyFile(start, Fd());
    }
    if (path.empty())
      return fail(Code::kBadInput, "--strip-components {} would drop the file \"{}\"",
                  options_.strip_components, printable(entry.name));
    if (const size_t strip = options_.strip_components;
        strip > 0 && unlike_tar_.empty() && strippedByTar(entry.name, strip) != path)
      unlike_tar_ = fmt::format(
          "--strip-components does not count \"./\", so {} becomes {}, where tar gives {}",
          printable(entry.name), path, strippedByTar(entry.name, strip));
    if (entry.kind == Kind::kHardLink) return hardLink(entry.target, path);
    CCTL_CHECK(makeRoomFor(path));
    if (entry.kind == Kind::kSymlink) {
      links_[path] = entry.target;
      return {};
    }
    if (entry.kind != Kind::kFile || (entry.mode & (S_ISUID | S_ISGID)) != 0)
      return fail(Code::kBadInput,
                  "{} is a device, FIFO or set-ID file, which a release cannot contain", path);
    CCTL_TRY(const Fd file, openFile(paths::join(directory_, path),
                                     O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW, 0600));
    // The scan of the unpacked files marks a private one.
    const mode_t usual = (entry.mode & 0111) != 0 ? 0755 : 0644;
    const bool is_private = (entry.mode & 0444) == 0400;
    if (::fchmod(file.get(), is_private ? usual & 0700 : usual) != 0) return failErrno(errno, path);
    return copyFile(start, file);
  }

  // As in tar, a later entry replaces an earlier one of the same name.
  Result<void> makeRoomFor(const std::string& path) {
    const std::string target = paths::join(directory_, path);
    CCTL_CHECK(makeDirs(target.substr(0, target.rfind('/'))));
    links_.erase(path);
    if (::unlink(target.c_str()) != 0 && errno != ENOENT)
      return fail(Code::kBadInput, "{} is both a file and a directory", path);
    return {};
  }

  // Without a file it only reads the entry, which verifies its checksum.
  Result<void> copyFile(std::string_view block, const Fd& file) {
    while (!block.empty()) {
      CCTL_CHECK(charge(block.size()));
      if (file) CCTL_CHECK(writeAll(file.get(), block));
      CCTL_TRY(block, reader_.read());
    }
    return {};
  }

  // The store copies each name, so each counts toward the limit.
  Result<void> hardLink(const std::string& original, const std::string& path) {
    CCTL_TRY(const std::string source, entryPath(original, options_.strip_components));
    // tar stores a file that it is given twice as a link to itself.
    if (source != path) CCTL_CHECK(makeRoomFor(path));
    if (const auto found = links_.find(source); found != links_.end()) {
      links_[path] = found->second;
      return {};
    }
    const std::string from = paths::join(directory_, source);
    struct stat info{};
    if (::lstat(from.c_str(), &info) != 0 || !S_ISREG(info.st_mode))
      return fail(Code::kBadInput, "{} is a hard link to \"{}\", which is no file of the archive",
                  path, printable(original));
    if (source == path) return {};
    if (::link(from.c_str(), paths::join(directory_, path).c_str()) != 0)
      return failErrno(errno, path);
    return charge(static_cast<uint64_t>(info.st_size));
  }

  Result<void> createLinks() const {
    for (const auto& [path, target] : links_) {
      if (::symlink(target.c_str(), paths::join(directory_, path).c_str()) == 0) continue;
      if (errno != EEXIST) return failErrno(errno, path);
      return fail(Code::kBadInput, "{} is a symbolic link, but the archive has entries below it",
                  path);
    }
    return {};
  }

  ArchiveReader& reader_;
  const std::string directory_;
  const UnpackOptions options_;
  std::map<std::string, std::string> links_;  // path → target
  std::set<std::string> mac_metadata_;        // the names of the skipped entries
  uint64_t size_ = 0;
  std::string unlike_tar_;
};

}  // namespace

bool hasArchiveSuffix(std::string_view path) {
  constexpr std::array kSuffixes = {".tar", ".tar.gz",  ".tgz",  ".tar.xz",
                                    ".txz", ".tar.zst", ".tzst", ".zip"};
  return std::any_of(kSuffixes.begin(), kSuffixes.end(),
                     [&](const char* suffix) { return path.ends_with(suffix); });
}

Result<Unpacked> unpackArchive(const std::string& archive, const std::string& directory,
                               const UnpackOptions& options) {
  const auto unpack = [&]() -> Result<Unpacked> {
    if (isDirectory(archive))
      return fail(Code::kBadInput, "it is a directory: add it without --unpack");
    CCTL_TRY(const Fd file, openFile(archive, O_RDONLY));
    CCTL_TRY(const auto reader, ArchiveReader::open(file.get()));
    return Unpacker(*reader, directory, options).run();
  };
  auto unpacked = unpack();
  if (unpacked || unpacked.error().code == Code::kNotFound) return unpacked;
  return fail(unpacked.error().context(archive));
}

}  // namespace cctl::release
