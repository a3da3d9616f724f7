// The file list of a release that is too large for one JSON message. It has one line per file,
// with fields separated by tabs:
//   PATH f SIZE SHA256    a file ("x" in place of "f" if it is executable)
//   PATH l TARGET         a symbolic link
//   PATH f 0 -            in a difference: the base's file is removed
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "protocol/declare.h"
#include "protocol/links.h"
#include "protocol/releases.h"

namespace cctl::protocol {

constexpr size_t kMaxListedFiles = 500'000;
constexpr size_t kMaxFileListBytes = 160u << 20;

// As the path of a ReleaseReadRequest: the contents of all files, in the order of the list.
constexpr const char* kWholeRelease = ".";

// A push whose `files` is empty. The shim sends a PushListStart, the client answers with the list
// in data frames and an end frame, and the exchange continues as for a PushRequest.
struct PushListRequest {
  PushRequest release;
  std::string base_digest{};  // of another version, from which the list may be a difference
  std::string packed_list{};  // digestOfPackList() of a pack that the host may have
};
struct PushListStart {
  bool has_base = false;         // the shim expects that difference, and not the whole list
  bool has_packed_list = false;  // it has that pack's lines, and expects only the others
};
CCTL_DECLARE_REPLY(PushListStart);
CCTL_DECLARE_REQUEST(PushListRequest);

// Whether the release exceeds the limits of version 0.1.0. Smaller ones keep its JSON formats.
template <typename Files, typename Link>
bool needsFileList(const Files& files, Link link) {
  size_t bytes = 0;
  for (const auto& file : files) bytes += file.path.size() + (file.*link).size();
  return files.size() > 20'000 || bytes > 1'000'000;
}

constexpr char kRemovedFile[] = "-";  // in place of a SHA-256

// The files of `base` that `difference` does not name, and those that it adds or changes. Sorted.
std::vector<ReleaseFile> applyListDifference(const std::vector<ReleaseFile>& base,
                                             std::vector<ReleaseFile> difference);

void appendFileLine(const ReleaseFile& file, std::string& text);

// Moves the complete lines from `text` to `files`. Checks the syntax, but not the paths.
[[nodiscard]] Result<void> takeFileLines(std::string& text, std::vector<ReleaseFile>& files);

}  // namespace cctl::protocol
