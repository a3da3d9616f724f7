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
// An item of the reply: the position behind the lines that were sent so far.
struct LogsItem : LogPosition {
  // With `window`. Such an item follows no data frame.
  bool is_at_present = false;  // the existing lines are sent, and new ones follow
  bool waits = false;          // the window is used up, and a data frame opens the next one
};

constexpr int kMostContextLines = 100;

// Data frames: lines "TIME STREAM TEXT\n" (STREAM is O or E). Reply Empty, for `follow` when the
// instance is gone.
struct LogsRequest {
  InstanceRef instance;
  int lines = 100;  // the last so many
  bool follow = false;
  // Each data frame is followed by a LogsItem.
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
  // The bytes after which the shim waits for the reader; 0: it never does. A reader that merges
  // several logs can thus hold one back without blocking the others on the same connection.
  uint64_t window = 0;
  bool takes_all = false;  // the matches of a search, in place of `lines`

  bool searches() const { return since || until || !grep.empty(); }
};

}  // namespace cctl::protocol
