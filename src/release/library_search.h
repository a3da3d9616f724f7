// The directories of a host in which the loader looks for a release's libraries before it asks its
// cache: those of RPATH, LD_LIBRARY_PATH and RUNPATH (ld.so(8)). Pure.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "model/core/release_info.h"

namespace cctl::release {

class LibrarySearch {
 public:
  // `library_path` is the manifest's LD_LIBRARY_PATH, before it is rendered.
  LibrarySearch(const ReleaseInfo& release, const std::string& library_path);

  // The questions for a host, as in protocol::HostFactsRequest.
  std::vector<std::string> factNames() const;
  // The release without the needs that one of these existing paths meets. A directory whose name
  // only a rendering gives could have any library, so it meets all needs. `in_use` is the result of
  // elfFilesInUse().
  ReleaseInfo withoutFound(ReleaseInfo release, const std::set<std::string>& paths,
                           const std::set<std::string>& in_use) const;

 private:
  // By the path of an ELF file and the name of a library that the release lacks.
  std::map<std::pair<std::string, std::string>, std::set<std::string>> candidates_;
  bool has_unknown_directory_ = false;
};

}  // namespace cctl::release
