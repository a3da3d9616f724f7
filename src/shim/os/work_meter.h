// Tells a process that saves its data from one that only stays alive.
#pragma once

#include <cstdint>
#include <set>
#include <tuple>
#include <vector>

namespace cctl::shim {

class WorkMeter {
 public:
  // Whether, since the last call, one of the processes has changed a file or waited for the disk,
  // or all together have used a tenth of a CPU. A process whose files /proc hides counts as
  // working. The first call has nothing to compare with, so it notices only that, and a wait.
  // Without `counts_logs`, a few lines in a log file are no work. A database may call its journal a
  // log.
  bool haveWorked(const std::vector<int>& pids, bool counts_logs);

 private:
  using FileState = std::tuple<uint64_t, uint64_t, int64_t, uint32_t>;  // inode, size and mtime
  struct Sample {
    uint64_t at = 0;  // in ticks since the boot; 0 before the first sample
    uint64_t cpu_ticks = 0;
    uint64_t written_bytes = 0;  // shows files that were open only between two samples
    std::set<FileState> written_files{};
    std::set<FileState> written_logs{};
  };

  // False if /proc hides them.
  static bool addWrittenFiles(int pid, Sample& sample);

  Sample last_;
};

}  // namespace cctl::shim
