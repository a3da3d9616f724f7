#include "shim/backup/process.h"

#include <fcntl.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <csignal>

#include "base/split.h"
#include "shim/backup/error_lines.h"
#include "shim/decide/redaction.h"
#include "shim/decide/reports.h"
#include "shim/os/child.h"
#include "shim/os/programs.h"

namespace cctl::shim {
namespace {

constexpr Millis kProcessTick{100};
constexpr Millis kInterruptGrace{1'000};
constexpr off_t kKeptErrorBytes = 1 << 20;
constexpr int kRelayBytes = 1 << 20;

bool awaitReady(int fd, short events, Millis time) {
  pollfd entry{fd, events, 0};
  return ::poll(&entry, 1, static_cast<int>(time.count())) > 0;
}

off_t keptErrorsStart(const Fd& errors) {
  return std::max<off_t>(0, ::lseek(errors.get(), 0, SEEK_END) - kKeptErrorBytes);
}

bool hasUnreadBytes(int pipe) {
  int unread = 0;
  return ::ioctl(pipe, FIONREAD, &unread) == 0 && unread > 0;
}

}  // namespace

Result<std::unique_ptr<BlockingProcess>> BlockingProcess::start(std::string name,
                                                                const Launcher& launcher,
                                                                const Launch& launch,
                                                                Streams streams,
                                                                std::vector<std::string> secrets) {
  CCTL_TRY(Fd errors, makeInputFile(""));
  ::fcntl(errors.get(), F_SETFL, O_APPEND);
  streams.err = errors.get();
  Result<Launched> launched = launcher.start(launch, streams);
  if (!launched)
    return fail(Code::kFailed, "{}: {}", name, redact(launched.error().message, secrets));
  std::unique_ptr<BlockingProcess> process(new BlockingProcess());
  process->name_ = std::move(name);
  process->secrets_ = std::move(secrets);
  process->process_ = std::move(launched->process);
  process->errors_ = std::move(errors);
  return process;
}

BlockingProcess::~BlockingProcess() {
  if (!endsWithin(Millis(0))) signalProcess(process_.pidfd, process_.pid, SIGINT);
  endsWithin(kInterruptGrace);
  signalOwnGroup(process_.pid, SIGKILL);
  endsWithin(kProcessTick);
  reapChild(process_.pid);
}

void BlockingProcess::applyGuard() {
  if (!guard_ || !verdict_ || !next_guard_.passed()) return;
  next_guard_ = Deadline::in(kProcessTick);
  verdict_ = guard_();
  if (verdict_) return;
  signalProcess(process_.pidfd, process_.pid, SIGINT);
  if (!awaitReady(process_.pidfd.get(), POLLIN, kInterruptGrace))
    signalOwnGroup(process_.pid, SIGKILL);
}

bool BlockingProcess::endsWithin(Millis time) {
  if (exit_) return true;
  if (!awaitReady(process_.pidfd.get(), POLLIN, time)) applyGuard();
  if (const off_t unneeded = keptErrorsStart(errors_); unneeded > 0)
    ::fallocate(errors_.get(), FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0, unneeded);
  exit_ = peekExit(process_.pid);
  return exit_.has_value();
}

std::string BlockingProcess::keptErrors() const {
  const off_t size = std::clamp<off_t>(::lseek(errors_.get(), 0, SEEK_END), 0, kKeptErrorBytes);
  std::string text(static_cast<size_t>(size), '\0');
  const ssize_t got = ::pread(errors_.get(), text.data(), text.size(), keptErrorsStart(errors_));
  text.resize(static_cast<size_t>(std::max<ssize_t>(got, 0)));
  return text;
}

std::string BlockingProcess::allErrors() const {
  return keptErrorsStart(errors_) == 0 ? keptErrors() : "";
}

std::string BlockingProcess::lastWords() const {
  std::string text = redact(keptErrors(), secrets_);
  if (translate_ != nullptr) text = redact(translate_(text), secrets_);
  const std::string lines = chooseErrorLines(text);
  return lines.empty() ? "" : ": " + lines;
}

Result<void> BlockingProcess::outcome() const {
  CCTL_CHECK(verdict_);
  if (!exit_) return fail(Code::kTimeout, "{} timed out{}", name_, lastWords());
  if (exit_->exit_status == 0) return {};
  return fail(Code::kFailed, "{}: {}{}", name_, describeExit(*exit_), lastWords());
}

Result<void> BlockingProcess::wait(Deadline deadline, const std::function<void(int)>& on_tick) {
  while (!endsWithin(kProcessTick) && !deadline.passed())
    if (on_tick) on_tick(process_.pid);
  return outcome();
}

Result<uint64_t> relayAll(const Relay& relay, Deadline deadline, const ByteCounter& counter) {
  const auto& [writer, from, reader, to] = relay;
  ::fcntl(from, F_SETPIPE_SZ, kRelayBytes);
  uint64_t total = 0;
  for (;;) {
    const ssize_t moved = ::splice(from, nullptr, to, nullptr, kRelayBytes, SPLICE_F_NONBLOCK);
    const bool is_broken = moved < 0 && errno != EAGAIN && errno != EINTR;
    if (moved > 0) *counter = total += static_cast<uint64_t>(moved);
    if (moved > 0 && !deadline.passed()) continue;
    // A process that the writer has left may still hold the pipe.
    const bool has_ended = writer.endsWithin(is_broken ? kProcessTick : Millis(0));
    const bool has_more = hasUnreadBytes(from);
    if (moved == 0 || (!has_more && (has_ended || deadline.passed()))) break;
    if (reader.endsWithin(is_broken ? kProcessTick : Millis(0)) || deadline.passed()) {
      CCTL_CHECK(reader.outcome());
      if (has_more)
        return fail(Code::kFailed, "{} exited before it had read all of its input", reader.name());
    }
    has_more ? awaitReady(to, POLLOUT, kProcessTick) : awaitReady(from, POLLIN, kProcessTick);
  }
  CCTL_CHECK(writer.wait(deadline));
  return total;
}

}  // namespace cctl::shim
