// The log pipes of a generation. They outlive each of its processes, and the supervisor.
#pragma once

#include <memory>

#include "shim/host.h"
#include "shim/logs/log_capture.h"

namespace cctl::shim {

class GenerationOutput {
 public:
  // The references must outlive it.
  GenerationOutput(Host& host, const protocol::GenerationSpec& spec, std::shared_ptr<LogFile> log);

  // The streams for a new process.
  [[nodiscard]] Result<Streams> open();
  // Takes the pipes from the anchor, or else from the process.
  void takeOver(const ProcessRecord& process);
  void recordPipes(ProcessRecord& process) const;
  // Reads all that the process has written, and returns its last lines.
  std::vector<std::string> drain();
  void setSkipsOutput(bool skips);  // see LogCapture
  void applyLimits();
  void flush();
  void close();

 private:
  std::string parkedName() const;
  void capture(LogPipes pipes);

  Host& host_;
  const protocol::GenerationSpec& spec_;
  const std::shared_ptr<LogFile> log_;
  std::unique_ptr<LogCapture> capture_;
};

}  // namespace cctl::shim
