// The request that reads an instance's output.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "protocol/messages.h"

namespace cctl::protocol {

// Where a reader of an instance's output is: a file, known again after it was rotated, and a byte.
struct LogPosition {
  uint64_t inode = 0;
  uint64_t offset = 0;
  std::string stem;   // of a rotated file
  std::string after;  // of one that is not: the stem of the newest that was
  WallTime time{};    // of the last line before it; the epoch: not known
  bool operator==(const LogPosition&) const = default;
};
// Data frames: lines "TIME STREAM TEXT\n" (STREAM is O or E). Reply Empty, for `follow` when the
constexpr int kMostContextLines = 100;
struct LogsRequest {
  InstanceRef instance;
  int lines = 100;
  bool follow = false;
  // Each data frame is followed by an item, the LogPosition behind it.
  bool positions = false;
  // Go on from there: `lines` does not count.
  std::optional<LogPosition> from;
  // With one of these, `lines` counts the lines that match.
  std::optional<WallTime> since{};
  std::optional<WallTime> until{};
  std::string grep{};   // a fixed string
  bool masked = false;  // hides the instance's secrets, also from `grep`
  int context = 0;      // lines before and after each match of `grep`; `lines` counts them too
  bool former = false;  // also if the host no longer has the instance

  bool searches() const { return since || until || !grep.empty(); }
};

}  // namespace cctl::protocol
