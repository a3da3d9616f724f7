#include "shim/os/oom_kill.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <charconv>

#include "base/file.h"
#include "base/split.h"
#include "shim/os/proc.h"

namespace cctl::shim {

// "3,812,90514023,-;Out of memory: Killed process 4711 (java) …". The third field has microseconds.
bool reportsOomKill(std::string_view record, int pid, Millis since) {
  if (record.find(fmt::format("Killed process {} (", pid)) == std::string_view::npos) return false;
  const std::vector<std::string_view> fields = splitAt(record, ",");
  int64_t time = 0;
  if (fields.size() > 2) std::from_chars(fields[2].begin(), fields[2].end(), time);
  return std::chrono::microseconds(time) >= since;
}

bool wasOomKilled(int pid, uint64_t start_ticks) {
  // The restart waits for this, and most hosts have never killed a process.
  if (readFile("/proc/vmstat").value_or("").find("\noom_kill 0\n") != std::string::npos)
    return false;
  const Result<Fd> log = openFile("/dev/kmsg", O_RDONLY | O_NONBLOCK);
  if (!log) return false;
  constexpr Millis kClocksDiffer{60'000};  // the log's clock follows no NTP server
  const Millis since = ticksToMillis(start_ticks) - kClocksDiffer;
  std::array<char, 8192> record{};
  for (;;) {
    const ssize_t size = ::read(log->get(), record.data(), record.size());
    if (size <= 0) return false;
    if (reportsOomKill({record.data(), static_cast<size_t>(size)}, pid, since)) return true;
  }
}

}  // namespace cctl::shim
