// What an installed release consists of, and which lists of files are fit to be one.
#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/json.h"
#include "protocol/releases.h"

namespace cctl::shim {

// What the shim knows about one directory of installed files. It is kept only in memory.
struct InstalledCopy {
  uint64_t intact_fingerprint = 0;  // of the files when they were last found intact
  std::weak_ptr<bool> verifying{};  // expires when the leading verification ends
  std::weak_ptr<bool> linking{};    // expires when a tree for `shared` is linked
  bool is_newly_used = false;       // see platform/unmarked_releases.h

  // The rest is for images. Whoever builds or checks the tree holds a copy of `tree_pin`.
  std::shared_ptr<bool> tree_pin = std::make_shared<bool>();
  std::optional<SteadyTime> tree_built{};  // for a hook or a check, and no instance has followed
  std::optional<SteadyTime> checked{};     // by a start, since the last service came to share it
  std::set<std::string> unstarted{};       // the services that have installed it, and not run it
};

struct ReleaseManifest {
  std::string service;
  std::string version;
  std::string digest;
  std::vector<protocol::ReleaseFile> files;  // sorted by path
  bool share = false;                        // as in its PushRequest
  std::string programs{};                    // likewise
  std::vector<std::string> private_paths{};  // likewise
  // Services that share an image, or the files of an application's release, have the same object.
  std::shared_ptr<InstalledCopy> copy = std::make_shared<InstalledCopy>();

  // Too many to handle in one turn of the loop.
  bool hasManyFiles() const { return files.size() > 256; }
  bool needsFileList() const;
  bool isImage() const;
  // It names no private file. So it may come from 0.11.0 or older, which did not look for any.
  bool isUnmarked() const { return private_paths.empty() && !isImage(); }
  // Only root can enter the directory of an image, so none of its files counts.
  bool isPrivate(const protocol::ReleaseFile& file) const;
  // Where a file is below `dir`, the release's directory. The content of an image that shares
  // no files moves into its tree when that is built.
  std::string locate(const std::string& dir, const std::string& path) const;
  std::vector<protocol::ReleaseFile>::const_iterator lowerBound(std::string_view path) const;
  bool hasDirectory(const std::string& path) const;
  const protocol::ReleaseFile* find(std::string_view path) const;
  // The file that a path inside the release ends at, links followed; null when it is none.
  const protocol::ReleaseFile* resolve(std::string_view path) const;
  // Whether the path leads through a link with an absolute target.
  bool leadsToHost(std::string_view path) const;
};

// Relative, without "", ".", ".." and control characters, at most 1,000 bytes and 64 deep.
[[nodiscard]] Result<void> checkRelativePath(std::string_view path);

// Sorts the files and refuses (kRefused) whatever could reach outside of the release's directory or
// mean two things: hostile paths, duplicates, a file where a directory is needed, a relative link
// out.
[[nodiscard]] Result<ReleaseManifest> manifestOf(const protocol::PushRequest& request);

Json encodeManifest(const ReleaseManifest& manifest);
[[nodiscard]] Result<ReleaseManifest> decodeManifest(const Json& json);

}  // namespace cctl::shim
