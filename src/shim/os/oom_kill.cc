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
  if (!record.contains(fmt::format("Killed process {} (", pid))) return false;
  const std::vector<std::string_view> fields = splitAt(record, ",");
  int64_t time = 0;
  if (fields.size() > 2) std::from_chars(fields[2].begin(), fields[2].end(), time);
  return std::chrono::microseconds(time) >= since;
}

OomLog::OomLog(std::string log, std::string counters)
    : log_path_(std::move(log)), counters_path_(std::move(counters)) {
  readNewRecords();
}

void OomLog::readNewRecords() {
  constexpr std::string_view kCounter = "\noom_kill ";
  constexpr size_t kMostKills = 256;
  std::string count = readFile(counters_path_).value_or("");
  const size_t at = count.find(kCounter);
  if (at == std::string::npos) return;
  count.erase(0, at + kCounter.size());
  count.resize(std::min(count.find('\n'), count.size()));
  if (count == count_ && is_complete_) return;
  is_complete_ = std::exchange(count_, count) == count;
  if (!log_) log_ = openFile(log_path_, O_RDONLY | O_NONBLOCK).value_or(Fd());

  std::array<char, 8192> buffer{};
  for (;;) {
    const ssize_t size = ::read(log_.get(), buffer.data(), buffer.size());
    if (size < 0 && errno == EPIPE) continue;  // the next records were overwritten
    if (size <= 0) return;
    const std::string_view record(buffer.data(), static_cast<size_t>(size));
    if (record.contains("Killed process ")) kills_.emplace_back(record);
    if (kills_.size() > kMostKills) kills_.pop_front();
  }
}

bool OomLog::hasKilled(int pid, uint64_t start_ticks) {
  constexpr Millis kClocksDiffer{60'000};  // the log's clock follows no NTP server
  readNewRecords();
  const Millis since = ticksToMillis(start_ticks) - kClocksDiffer;
  return std::ranges::any_of(
      kills_, [&](const std::string& record) { return reportsOomKill(record, pid, since); });
}

}  // namespace cctl::shim
