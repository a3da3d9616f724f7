// Copies the output of a task's run into the log of its instance, which may not exist yet.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "model/core/output_mask.h"
#include "shim/logs/log_file.h"
#include "shim/runs/runs.h"

namespace cctl::shim {

class TaskLog {
 public:
  using LogOfInstance = std::function<std::shared_ptr<LogFile>()>;  // null: there is no instance

  // `host` must outlive it. `run` is detached, and has no other reader.
  TaskLog(Host& host, const protocol::GenerationSpec& spec, RunHandle run, LogOfInstance log);
  TaskLog(const TaskLog&) = delete;
  TaskLog& operator=(const TaskLog&) = delete;

  bool hasEnded() const { return !next_.pending(); }

 private:
  void copy();
  void append(const std::string& text);

  EventLoop& loop_;
  RunHandle run_;
  const LogOfInstance log_;
  const std::string dir_;
  const LogLimits limits_;
  OutputMask mask_;   // a failed run leaves no generation, so no reader could mask its secrets
  std::string line_;  // not ended yet
  Timer next_;
};

}  // namespace cctl::shim
