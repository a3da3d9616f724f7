#include "shim/os/oom_kill.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <charconv>
#include <cstdint>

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

OomLog::OomLog(const std::string& log, std::string counters)
    : counters_path_(std::move(counters)),
      log_(openFile(log, O_RDONLY | O_NONBLOCK).value_or(Fd())) {
  catchUp();
}

void OomLog::catchUp() {
  constexpr size_t kFewRecords = 16;
  if (readToEnd(kFewRecords)) return;
  ::lseek(log_.get(), 0, SEEK_END);
  if (!mayHaveNewKill()) return;
  ::lseek(log_.get(), 0, SEEK_SET);
  readToEnd(SIZE_MAX);
}

bool OomLog::mayHaveNewKill() {
  constexpr std::string_view kCounter = "\noom_kill ";
  std::string count = readFile(counters_path_).value_or("");
  const size_t at = count.find(kCounter);
  if (at == std::string::npos) return false;
  count.erase(0, at + kCounter.size());
  count.resize(std::min(count.find('\n'), count.size()));
  if (count == count_ && is_complete_) return false;
  is_complete_ = std::exchange(count_, count) == count;
  return true;
}

bool OomLog::readToEnd(size_t most_records) {
  constexpr size_t kMostKills = 256;
  std::array<char, 8192> buffer{};
  for (size_t read = 0; read < most_records; ++read) {
    const ssize_t size = ::read(log_.get(), buffer.data(), buffer.size());
    if (size < 0 && errno == EPIPE) continue;  // the next records were overwritten
    if (size <= 0) return true;
    const std::string_view record(buffer.data(), static_cast<size_t>(size));
    if (record.contains("Killed process ")) kills_.emplace_back(record);
    if (kills_.size() > kMostKills) kills_.pop_front();
  }
  return false;
}

bool OomLog::hasKilled(int pid, uint64_t start_ticks) {
  constexpr Millis kClocksDiffer{60'000};  // the log's clock follows no NTP server
  catchUp();
  const Millis since = ticksToMillis(start_ticks) - kClocksDiffer;
  return std::ranges::any_of(
      kills_, [&](const std::string& record) { return reportsOomKill(record, pid, since); });
}

}  // namespace cctl::shim
