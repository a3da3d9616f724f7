#include "cli/format/log_lines.h"

namespace cctl::cli {
namespace {

// All have the same length, so they compare as text. Empty if the line has none.
std::string_view timeOfLogLine(std::string_view line) {
  constexpr std::string_view kShape = "2026-11-23T10:00:00.000Z ";
  const bool has_time = line.size() >= kShape.size() && line[4] == '-' && line[10] == 'T' &&
                        line.substr(kShape.size() - 2, 2) == "Z ";
  return line.substr(0, has_time ? kShape.size() : 0);
}

}  // namespace

LogMerger::LogMerger(size_t logs, Output output)
    : output_(std::move(output)), logs_(logs), awaited_(logs), behind_(logs) {}

void LogMerger::add(size_t log, std::string_view bytes) {
  const std::lock_guard lock(mutex_);
  append(log, bytes);
  emitDueLines();
}

void LogMerger::awaitRoom(size_t log, size_t most_held) {
  std::unique_lock lock(mutex_);
  const Log& own = logs_[log];
  changed_.wait(lock, [&] { return !own.has_line || own.bytes.size() - own.taken <= most_held; });
}

void LogMerger::caughtUp(size_t log) {
  const std::lock_guard lock(mutex_);
  markCaughtUp(log);
  emitDueLines();
}

void LogMerger::finish(size_t log) {
  const std::lock_guard lock(mutex_);
  if (const std::string& bytes = logs_[log].bytes; !bytes.empty() && !bytes.ends_with('\n'))
    append(log, "\n");
  markCaughtUp(log);
  emitDueLines();
}

void LogMerger::releaseWithin(Millis patience) {
  std::unique_lock lock(mutex_);
  while (behind_ > 0) {
    const uint64_t before = emitted_;
    if (changed_.wait_for(lock, patience, [&] { return behind_ == 0 || emitted_ != before; }))
      continue;
    for (size_t i = 0; i < logs_.size(); ++i)
      if (logs_[i].holdsOthersBack()) markCaughtUp(i);
    emitDueLines();
  }
}

bool LogMerger::findNextLine(Log& log) {
  log.next_end = log.bytes.find('\n', log.taken);
  log.has_line = log.next_end != std::string::npos;
  if (!log.has_line) return false;
  const std::string_view time =
      timeOfLogLine(std::string_view(log.bytes).substr(log.taken, log.next_end - log.taken));
  if (time > log.time) log.time = time;
  return true;
}

void LogMerger::append(size_t log, std::string_view bytes) {
  Log& own = logs_[log];
  own.bytes.erase(0, own.taken).append(bytes);
  own.next_end -= std::exchange(own.taken, 0);
  if (own.has_line || !findNextLine(own)) return;
  waiting_.emplace(own.time, log);
  if (!own.is_caught_up) --awaited_;
}

void LogMerger::markCaughtUp(size_t log) {
  Log& own = logs_[log];
  if (own.holdsOthersBack()) --awaited_;
  if (!std::exchange(own.is_caught_up, true)) --behind_;
}

void LogMerger::emitDueLines() {
  const uint64_t before = emitted_;
  for (; awaited_ == 0 && !waiting_.empty(); ++emitted_) {
    auto first = waiting_.extract(waiting_.begin());
    const size_t index = first.value().second;
    Log& log = logs_[index];
    output_.emit(index, std::string_view(log.bytes).substr(log.taken, log.next_end - log.taken));
    log.taken = log.next_end + 1;
    if (findNextLine(log)) {
      first.value().first = log.time;
      waiting_.insert(std::move(first));
    } else if (!log.is_caught_up) {
      ++awaited_;
    }
  }
  if (emitted_ != before) output_.flush();
  changed_.notify_all();
}

}  // namespace cctl::cli
