#include "shim/os/workers.h"

#include <sys/mman.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <memory>

#include "shim/os/background.h"
#include "shim/os/proc.h"
#include "shim/os/spawn.h"

namespace cctl::shim {
namespace {

// In memory that the child shares with the shim.
struct WorkerOutcome {
  bool succeeded;
  Code code;
  size_t size;
  std::array<char, 4u << 20> text;  // the payload or the error; unused pages cost nothing
};

std::shared_ptr<WorkerOutcome> mapWorkerOutcome() {
  void* const memory = ::mmap(nullptr, sizeof(WorkerOutcome), PROT_READ | PROT_WRITE,
                              MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  if (memory == MAP_FAILED) return nullptr;
  return {static_cast<WorkerOutcome*>(memory),
          [](WorkerOutcome* outcome) { ::munmap(outcome, sizeof(WorkerOutcome)); }};
}

Result<std::string> resultOf(const protocol::ExitReport& exit, const WorkerOutcome& outcome) {
  if (exit.exit_status != 0) return fail(Code::kFailed, "the shim's worker process was killed");
  std::string text(outcome.text.data(), outcome.size);
  if (!outcome.succeeded) return fail(Error{outcome.code, std::move(text)});
  return text;
}

}  // namespace

Worker::Worker(EventLoop& loop, const Work& work, const Done& done, Options options) {
  const auto outcome = mapWorkerOutcome();
  const auto body = [&, shim = ::getpid()] {
    if (!becomeWorkerOf(shim)) return false;
    const Result<std::string> result = work();
    outcome->succeeded = result.has_value();
    if (!result) outcome->code = result.error().code;
    outcome->size = (result ? *result : result.error().message)
                        .copy(outcome->text.data(), outcome->text.size());
    return true;
  };
  const int pid = outcome ? forkWorker(body, options.file) : -1;
  if (pid < 0) {
    timer_ = loop.after(Millis(0), [done] {
      done(fail(Code::kFailed, "the shim's worker process could not start"));
    });
    return;
  }
  child_.emplace(loop, pid, openPidfd(pid), [this, outcome, done](const auto& exit) {
    timer_.reset();
    done(resultOf(exit, *outcome));
  });
  if (!options.timeout) return;
  timer_ = loop.after(*options.timeout, [this, done] {
    kill();
    done(fail(Code::kTimeout, "a file system does not answer"));
  });
}

void Worker::kill() {
  if (child_ && child_->pid() != 0) ::kill(child_->pid(), SIGKILL);
  child_.reset();
}

void Workers::begin(const Worker::Work& work, const Worker::Done& done, Worker::Options options) {
  if (running_.size() >= kMaxWorkers)
    return loop_.soon(
        [done] { done(fail(Code::kFailed, "the shim has too many requests; try again")); });
  const auto worker = running_.emplace(running_.end());
  worker->emplace(
      loop_, work,
      [this, worker, done](const Result<std::string>& result) {
        running_.erase(worker);
        done(result);
      },
      options);
}

}  // namespace cctl::shim
