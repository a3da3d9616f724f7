#include "shim/launch/command.h"

#include <fcntl.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <set>

#include "base/split.h"
#include "shim/decide/reports.h"
#include "shim/launch/tool_plans.h"
#include "shim/os/child.h"
#include "shim/os/descendants.h"
#include "shim/os/proc.h"
#include "shim/os/programs.h"

namespace cctl::shim {
namespace {

// Much more is kept than shown, so that a secret is never cut before it is redacted.
constexpr size_t kKeptOutput = 64u << 10;
constexpr size_t kReportedBytes = 2u << 10;
constexpr std::ptrdiff_t kReportedLines = 20;
constexpr int kFinalReads = 16;  // enough for a full pipe; a process that is left may write forever
constexpr Millis kLookupPoll{5};

std::vector<std::string> reportedLines(std::string_view output) {
  output.remove_prefix(output.size() - std::min(output.size(), kReportedBytes));
  std::vector<std::string_view> lines = splitAt(output, "\n");
  if (lines.back().empty()) lines.pop_back();
  return {lines.end() - std::min(std::ssize(lines), kReportedLines), lines.end()};
}

// Makes the kernel kill `group` when this process dies or executes another program. Either closes
// one end of the pipe first, which signals the owner of the other (F_SETSIG in fcntl(2)).
// PR_SET_PDEATHSIG alone would miss the command's children, and a supervisor that becomes the
// anchor.
void tieToThisProcess(const PipeEnds& tether, int group) {
  for (const int end : {tether.read.get(), tether.write.get()}) {
    ::fcntl(end, F_SETOWN, -group);
    ::fcntl(end, F_SETSIG, SIGKILL);
    ::fcntl(end, F_SETFL, O_ASYNC);
  }
}

// Kills the session that a command leads, because programs such as `timeout` make a process group
// of their own, and its descendants, because `su` makes a session. The command must not be reaped
// yet, so that its number is nobody else's.
void killSession(int leader) {
  constexpr int kMostPasses = 10;  // a process may fork during a pass
  if (leader <= 0) return;
  const std::vector<int> family = withDescendants({leader});
  signalOwnGroup(leader, SIGKILL);
  for (size_t i = 1; i < family.size(); ++i) ::kill(family[i], SIGKILL);
  std::set<int> killed = {leader};
  for (int pass = 0; pass < kMostPasses; ++pass) {
    const size_t before = killed.size();
    for (const int pid : allPids())
      if (::getsid(pid) == leader && killed.insert(pid).second) ::kill(pid, SIGKILL);
    if (killed.size() == before) return;
  }
}

class HostCommand final : public Command {
 public:
  HostCommand(EventLoop& loop, const Launcher& launcher, const Result<Launch>& launch,
              std::string_view input, std::optional<Millis> timeout, Done done)
      : loop_(loop), done_(std::move(done)), started_(loop.now()) {
    const auto started =
        launch.and_then([&](const Launch& plan) { return start(launcher, plan, input); });
    if (!started) {
      result_.not_started = started.error();
      timer_ = loop.after(Millis(0), [this] { finish(); });
    } else if (timeout) {
      timer_ = loop.after(*timeout, [this, timeout] {
        result_.timed_out_after = timeout;
        killSession(child_->pid());
      });
    }
  }

  ~HostCommand() override {
    if (!child_ || !tether_) return;
    killSession(child_->pid());
    child_->killGroup();
  }

 private:
  Result<void> start(const Launcher& launcher, const Launch& launch, std::string_view input) {
    CCTL_TRY(const Fd in, input.empty() ? Result<Fd>(Fd()) : makeInputFile(input));
    CCTL_TRY(PipeEnds pipe, makePipe());
    purpose_ = launch.purpose;
    if (rulesOf(launch.purpose).lifetime == Lifetime::kKilled) {
      CCTL_TRY(tether_, makePipe());
    }
    const int out = pipe.write.get();
    const Streams streams{
        .in = in.get(), .out = out, .err = launch.purpose == Purpose::kLookup ? -1 : out};
    CCTL_TRY(Launched launched, launcher.start(launch, streams));
    Spawned& process = launched.process;
    if (tether_) tieToThisProcess(*tether_, process.pid);
    output_ = std::move(pipe.read);
    watch_ = loop_.watch(output_.get(), EPOLLIN, [this](uint32_t) { readOutput(); });
    child_.emplace(loop_, process.pid, std::move(process.pidfd),
                   [this, ticks = process.start_ticks](const protocol::ExitReport& exit) {
                     onExit(exit, ticks);
                   });
    return {};
  }

  // False if there was nothing to read.
  bool readOutput() {
    std::array<char, 8192> chunk{};
    const ssize_t size = ::read(output_.get(), chunk.data(), chunk.size());
    if (size == 0) watch_.reset();
    if (size <= 0) return false;
    std::string& text = result_.output;
    text.append(chunk.data(), static_cast<size_t>(size));
    text.erase(0, text.size() - std::min(text.size(), kKeptOutput));
    return true;
  }

  void onExit(const protocol::ExitReport& exit, uint64_t start_ticks) {
    timer_.reset();
    // A reload that has ended by itself may have started a process that is meant to stay.
    if (tether_ && purpose_ != Purpose::kReload)
      killSession(exit.pid);
    else if (tether_ && exit.pid != 0)
      signalOwnGroup(exit.pid, SIGKILL);
    for (int reads = 0; reads < kFinalReads && readOutput();) ++reads;
    result_.exit = exit;
    result_.exit.start_ticks = start_ticks;
    result_.exit.at = loop_.clock().wall();
    result_.exit.uptime = std::chrono::duration_cast<Millis>(loop_.now() - started_);
    result_.exit.last_lines = reportedLines(result_.output);
    finish();
  }

  void finish() {
    const Done done = std::move(done_);
    done(std::exchange(result_, {}));
  }

  EventLoop& loop_;
  Done done_;
  const SteadyTime started_;
  Purpose purpose_ = Purpose::kTool;
  CommandResult result_;
  std::optional<PipeEnds> tether_;  // for Lifetime::kKilled
  std::optional<Child> child_;
  Fd output_;
  Watch watch_;
  Timer timer_;
};

}  // namespace

std::string CommandResult::describe() const {
  if (not_started) return not_started->message;
  return timed_out_after ? "killed after " + formatDuration(*timed_out_after) : describeExit(exit);
}

std::unique_ptr<Command> startCommand(EventLoop& loop, const Launcher& launcher,
                                      const Result<Launch>& launch, std::optional<Millis> timeout,
                                      Command::Done done) {
  return std::make_unique<HostCommand>(loop, launcher, launch, "", timeout, std::move(done));
}

std::unique_ptr<Command> startTool(EventLoop& loop, std::vector<std::string> argv,
                                   std::string_view input, Millis timeout, Command::Done done) {
  return std::make_unique<HostCommand>(loop, Launcher(), planTool(std::move(argv)), input, timeout,
                                       std::move(done));
}

static CommandResult runBlocking(const Launch& launch, Millis timeout) {
  CommandResult result;
  // EventLoop aborts if there is no descriptor left for it.
  if (const auto spare = makePipe(); !spare) {
    result.not_started = spare.error();
    return result;
  }
  const SystemClock clock;
  EventLoop loop(clock);
  result.timed_out_after = timeout;  // unless it ends first
  const auto command = startCommand(loop, Launcher(), launch, std::nullopt,
                                    [&](const CommandResult& ended) { result = ended; });
  for (const SteadyTime end = loop.now() + timeout; result.timed_out_after && loop.now() < end;) {
    loop.turn(kLookupPoll);
    loop.childrenChanged();  // this loop gets no SIGCHLD
  }
  return result;
}

CommandResult runTool(std::vector<std::string> argv, Millis timeout) {
  return runBlocking(planTool(std::move(argv)), timeout);
}

CommandResult runLookup(std::vector<std::string> argv, Millis timeout) {
  return runBlocking(planLookup(std::move(argv)), timeout);
}

}  // namespace cctl::shim
