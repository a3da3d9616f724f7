#include "shim/os/background.h"

#include <sys/prctl.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <utility>

#include "shim/os/spawn.h"

namespace cctl::shim {

bool becomeWorkerOf(int shim) {
  if (::getpid() == shim) return false;
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  endRaises();
  return ::getppid() == shim;
}

Background::~Background() {
  if (child_) child_->kill();
}

void Background::begin(Work work, Done done, int file) {
  Job job{std::move(work), std::move(done), file};
  if (!child_) return start(std::move(job));
  if (waiting_.size() < most_waiting_) waiting_.push_back(std::move(job));
}

void Background::start(Job job) {
  const int pid = forkWorker(job.work, job.file);
  if (pid < 0) {
    const bool well = job.work();
    if (job.done) loop_.soon([well, done = std::move(job.done)] { done(well); });
    return;
  }
  running_ = std::move(job);
  child_.emplace(loop_, pid, openPidfd(pid),
                 [this](const protocol::ExitReport& exit) { onEnd(exit.exit_status == 0); });
}

void Background::onEnd(bool well) {
  child_.reset();
  const Job ended = std::move(running_);
  if (!waiting_.empty()) {
    Job next = std::move(waiting_.front());
    waiting_.pop_front();
    start(std::move(next));
  }
  if (ended.done) ended.done(well);
}

}  // namespace cctl::shim
