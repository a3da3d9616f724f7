// Chooses the files of a release that gdb needs to read a core. Pure.
//
// A service can forge its core, so the paths in it only select among the files that the release
// lists. Every destination is made of such a listed path, or of a build ID.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>

#include "model/core/release_info.h"
#include "release/debug_link.h"

namespace cctl::ops {

// Where gdb looks for debug files by their build ID, relative to the copy of the release.
constexpr char kDebugFileDir[] = ".clusterctl-debug";

struct DebugFiles {
  std::map<std::string, const FileEntry*> files;  // by their path in the copy of the release
  std::set<std::string> library_dirs;             // relative to that copy; "" is its top
  bool has_build_ids = false;                     // some files lie in kDebugFileDir
  bool has_namesakes = false;                     // two libraries have the same file name
};

using ReadDebugLink = std::function<release::DebugLink(const FileEntry&)>;

// `mapped` and `program` are relative to the release.
DebugFiles chooseDebugFiles(const ReleaseInfo& release, const std::set<std::string>& mapped,
                            const std::string& program, const ReadDebugLink& read_link);

}  // namespace cctl::ops
