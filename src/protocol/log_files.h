// The request that reads the files which a program itself writes to its log directory.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "protocol/declare.h"

namespace cctl::protocol {

// An item. It follows the data frames, if any, with whole lines of this file.
struct LogFilePart {
  std::string file{};  // relative to the log directory; empty: `problem` is about no single file
  uint64_t inode = 0;
  uint64_t offset = 0;    // up to which the file has been read
  std::string problem{};  // why it is skipped, or read only in part
};

// Each matching file gets at least one item. Reply Empty, but never with `follow`.
struct LogFilesRequest {
  InstanceRef instance{};
  std::string pattern{};  // a glob. If it is empty, the items only name all files.
  int lines = 100;        // of each file
  bool follow = false;
  std::string grep{};  // as in LogsRequest
  int context = 0;
  // The last item about each file, to resume a stream. Other files are then read from their start.
  std::vector<LogFilePart> from{};
};

CCTL_DECLARE_REQUEST(LogFilesRequest);
CCTL_DECLARE_REPLY(LogFilePart);

}  // namespace cctl::protocol
