#include "shim/platform/generation_output.h"

#include "model/core/host_paths.h"
#include "protocol/generation_spec.h"

namespace cctl::shim {

GenerationOutput::GenerationOutput(Host& host, const protocol::GenerationSpec& spec,
                                   std::shared_ptr<LogFile> log)
    : host_(host), spec_(spec), log_(std::move(log)) {
  applyLimits();
}

std::string GenerationOutput::parkedName() const { return "log:" + GenerationId::of(spec_).name(); }

void GenerationOutput::applyLimits() {
  log_->setLimits({spec_.log_max_size, spec_.log_keep, spec_.log_mode});
}

void GenerationOutput::capture(LogPipes pipes) {
  capture_ = std::make_unique<LogCapture>(
      host_.loop, host_.mover, *log_, GenerationId::of(spec_).name(), std::move(pipes),
      paths::lastLinesFile(host_.root, spec_.service, spec_.index,
                           static_cast<uint64_t>(spec_.generation)));
  capture_->keepWhole(spec_.secrets);
}

Result<Streams> GenerationOutput::open() {
  applyLimits();  // the generations of an instance share the log
  if (!capture_) {
    LogPipes pipes;
    CCTL_TRY(pipes.out, LogPipe::make());
    CCTL_TRY(pipes.err, LogPipe::make());
    pipes.keep(host_.fds, parkedName());
    capture(std::move(pipes));
  }
  capture_->beginRun();
  return Streams{.out = capture_->out().write.get(), .err = capture_->err().write.get()};
}

void GenerationOutput::takeOver(const ProcessRecord& process) {
  auto pipes = LogPipes::recover(host_.fds, parkedName());
  if (!pipes) {
    pipes = LogPipes::find(process.pid, process.out_pipe, process.err_pipe);
    if (!pipes) return;
    pipes->keep(host_.fds, parkedName());
  }
  capture(std::move(*pipes));
  if (const auto move = host_.mover.unfinished();
      move && move->name == GenerationId::of(spec_).name())
    capture_->finishMove(*move);
  capture_->resumeRun(process.started);
}

void GenerationOutput::recordPipes(ProcessRecord& process) const {
  if (!capture_) return;
  process.out_pipe = capture_->out().inode;
  process.err_pipe = capture_->err().inode;
}

std::vector<std::string> GenerationOutput::drain() {
  if (!capture_) return {};
  capture_->drain();
  return capture_->lastLines();
}

void GenerationOutput::setSkipsOutput(bool skips) {
  if (capture_) capture_->setSkipsOutput(skips);
}

void GenerationOutput::flush() {
  if (capture_) capture_->endLines();
}

void GenerationOutput::close() {
  if (!capture_) return;
  capture_->drain();
  capture_.reset();
  host_.fds.drop(parkedName());
}

}  // namespace cctl::shim
