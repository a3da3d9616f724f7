// Finds in the kernel's log whether the host ran out of memory and killed a process.
#pragma once

#include <deque>

#include "base/clock.h"
#include "base/file.h"

namespace cctl::shim {

// `record` is one of /dev/kmsg. `since` is counted from the boot.
bool reportsOomKill(std::string_view record, int pid, Millis since);

// A restart waits for the answer, so a long backlog of records is read only after a new kill.
class OomLog {
 public:
  explicit OomLog(const std::string& log = "/dev/kmsg", std::string counters = "/proc/vmstat");

  // False if this user may not read the log.
  bool hasKilled(int pid, uint64_t start_ticks);

 private:
  void catchUp();
  bool mayHaveNewKill();
  bool readToEnd(size_t most_records);  // false if more may follow

  const std::string counters_path_;
  Fd log_;
  // The kernel counts a kill before it logs it, so each count is followed by two reads.
  std::string count_ = "0";
  bool is_complete_ = true;
  std::deque<std::string> kills_;
};

}  // namespace cctl::shim
