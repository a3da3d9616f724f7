#include "shim/runs/task_log.h"

#include <unistd.h>

#include <tuple>
#include <utility>

#include "model/core/host_paths.h"
#include "shim/runs/in_progress.h"

namespace cctl::shim {
namespace {

constexpr size_t kTaskLogChunk = 16U << 10;  // also the longest line
constexpr Millis kTaskLogPause{20};

}  // namespace

TaskLog::TaskLog(Host& host, const protocol::GenerationSpec& spec, RunHandle run, LogOfInstance log)
    : loop_(host.loop),
      run_(std::move(run)),
      log_(std::move(log)),
      dir_(paths::logDir(host.root, spec.service, spec.index)),
      limits_{spec.log_max_size, spec.log_keep, spec.log_mode},
      mask_(spec.secrets) {
  append(fmt::format("[clusterctl] running the task of version {}\n", spec.version));
  copy();
}

// The end is checked before the output, so that no output can arrive after the last read.
void TaskLog::copy() {
  const bool is_running = keeperLives(run_.result);
  std::string bytes(kTaskLogChunk, '\0');
  const ssize_t got = ::read(run_.out.get(), bytes.data(), bytes.size());
  if (got > 0) append(mask_.feed({bytes.data(), static_cast<size_t>(got)}));
  if (got > 0 || is_running) {
    next_ = loop_.after(got > 0 ? Millis(1) : kTaskLogPause, [this] { copy(); });
    return;
  }
  append(mask_.finish());
  if (!line_.empty()) append("\n");
  run_ = {};
}

void TaskLog::append(const std::string& text) {
  std::shared_ptr<LogFile> log = log_();
  if (!log) log = std::make_shared<LogFile>(dir_, limits_, loop_.clock());
  const std::string time = formatTimeFixed(loop_.clock().wall());
  std::string lines;
  size_t count = 0;
  for (const char c : text) {
    if (c != '\n') line_ += c;
    if (c != '\n' && line_.size() < kTaskLogChunk) continue;
    lines += fmt::format("{} O {}\n", time, std::exchange(line_, {}));
    ++count;
  }
  if (count == 0) return;
  std::ignore = log->roomFor(lines);  // append() counts what it cannot write
  log->append(lines, count);
}

}  // namespace cctl::shim
