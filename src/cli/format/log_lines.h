// Merges the logs of instances by time, while they arrive. A line is "TIME STREAM TEXT".
#pragma once

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <mutex>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"

namespace cctl::cli {

// A line is emitted once no log can deliver an earlier one: each has a line waiting, or has caught
// up. Each log keeps its own order, even if its clock was set back. A line without a time counts
// as written with the line before it. Thread-safe.
class LogMerger {
 public:
  struct Output {
    std::function<void(size_t log, std::string_view line)> emit;  // without its newline
    std::function<void()> flush;                                  // no further line is due now
  };
  LogMerger(size_t logs, Output output);

  // `bytes` may end within a line.
  void add(size_t log, std::string_view bytes);
  // Blocks while more than so many bytes of this log wait for other logs.
  void awaitRoom(size_t log, size_t most_held);
  // The log has delivered its existing lines. May be called repeatedly.
  void caughtUp(size_t log);
  // The log has ended or failed. This also passes on a last line that has no newline.
  void finish(size_t log);
  // Blocks until all logs have caught up. Once no line could be emitted for `patience`, the others
  // no longer wait for those that have not.
  void releaseWithin(Millis patience);

 private:
  struct Log {
    std::string bytes;
    size_t taken = 0;       // of `bytes`
    size_t next_end = 0;    // the newline of the next line; valid if `has_line`
    std::string time;       // of the next line, or a later one of an earlier line
    bool has_line = false;  // it is in `waiting_` then
    bool is_caught_up = false;

    bool holdsOthersBack() const { return !has_line && !is_caught_up; }
  };
  static bool findNextLine(Log& log);
  void append(size_t log, std::string_view bytes);
  void markCaughtUp(size_t log);
  void emitDueLines();

  const Output output_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<Log> logs_;
  std::set<std::pair<std::string_view, size_t>> waiting_;  // the time of each log's next line
  size_t awaited_;                                         // logs that hold the others back
  size_t behind_;                                          // logs that have not caught up
  uint64_t emitted_ = 0;
};

}  // namespace cctl::cli
