#include "sim/cli/job.h"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <functional>

#include "cli/app.h"

namespace cctl::opsim {
namespace {

constexpr size_t kStackSize = 8 << 20;
constexpr Millis kHeldPoll{100};

Job* entering = nullptr;  // makecontext() cannot pass a pointer

}  // namespace

CapturedStream::CapturedStream() : file_(::memfd_create("output", MFD_CLOEXEC)) {
  if (!file_) throw std::system_error(errno, std::generic_category(), "memfd_create");
}

bool CapturedStream::hasMore() const { return ::lseek(fd(), 0, SEEK_CUR) > taken_; }

std::string CapturedStream::takeMore() {
  std::string text(static_cast<size_t>(::lseek(fd(), 0, SEEK_CUR) - taken_), '\0');
  if (::pread(fd(), text.data(), text.size(), taken_) != std::ssize(text))
    throw std::system_error(errno, std::generic_category(), "pread");
  taken_ += std::ssize(text);
  return text;
}

Job::Job(World& world, JobOptions options)
    : world_(world),
      options_(std::move(options)),
      identity_(ops::currentIdentity()),
      wakes_at_(world.now),
      stack_(new char[kStackSize]) {
  // This tells the jobs of this process apart.
  identity_.ci_job = options_.ci_job.empty() ? nextIdentity(world).ci_job : options_.ci_job;
  if (options_.lanes != nullptr) {
    options_.run.interleave = std::bind_front(&Job::runInLanes, this);
    options_.run.forks = world.hosts.size();
  }
  ::getcontext(&own_);
  own_.uc_stack.ss_sp = stack_.get();
  own_.uc_stack.ss_size = kStackSize;
  own_.uc_link = &caller_;
  ::makecontext(&own_, &Job::enter, 0);
}

void Job::enter() {
  Job& job = *entering;
  job.exit_code_ = cli::runCommandLine(
      job.options_.arguments, {}, job.cancel_, [&job](std::string_view step) { job.onStep(step); },
      &job);
}

void Job::resume() {
  static const Job* owner_of_streams = nullptr;
  if (std::exchange(owner_of_streams, this) != this) {
    ::dup2(out.fd(), STDOUT_FILENO);
    ::dup2(err.fd(), STDERR_FILENO);
  }
  entering = this;
  ::swapcontext(&caller_, &own_);
  if (exit_code_) stack_.reset();
}

void Job::waitUntil(Millis time) {
  if (options_.lanes != nullptr && options_.lanes->current())
    return options_.lanes->waitUntil(time);
  wakes_at_ = time;
  ::swapcontext(&own_, &caller_);
}

bool Job::runInLanes(size_t count, size_t at_once, const std::function<void(size_t)>& work) {
  if (count < 2 || at_once < count) return false;
  const bool is_nested = options_.lanes->current() != nullptr;
  size_t ended = 0;
  for (size_t i = 0; i < count; ++i)
    options_.lanes->spawn(nullptr, [&, i] {
      work(i);
      if (++ended == count && !is_nested) wakes_at_ = world_.now;
    });
  // A lane cannot be woken, so it polls.
  while (ended < count) waitUntil(is_nested ? world_.now + Millis(5) : Millis::max());
  return true;
}

// A held command keeps renewing its leases.
void Job::onStep(std::string_view step) {
  steps_.emplace_back(step);
  if (!options_.hold_name.empty() && options_.hold_name != step) return;
  held_ = --options_.hold_at == 0;
  while (held_) (void)processes_.back()->runtime().sleep(kHeldPoll, nullptr);
}

// A killed job is never resumed, so none of its destructors run.
void Job::signal(int number) {
  if (exit_code_) return;
  if (number == SIGINT) cancel_.cancel();
  if (number == SIGSTOP || number == SIGCONT) suspended_ = number == SIGSTOP;
  if (number != SIGKILL) return;
  if (!processes_.empty()) processes_.back()->kill();
  held_ = false;
  exit_code_ = -SIGKILL;
}

std::vector<std::string> Job::violations() const {
  std::vector<std::string> all;
  for (const auto& process : processes_)
    for (const std::string& one : process->outcome().violations) all.push_back(one);
  return all;
}

Result<std::shared_ptr<ops::HostPool>> Job::hosts(const Inventory& inventory,
                                                  ops::EventSink& events, const CancelToken* cancel,
                                                  bool) {
  const std::vector<std::string>& words = options_.arguments;
  const bool unfenced = std::find(words.begin(), words.end(), "--without-quorum") != words.end();
  processes_.push_back(openProcess(world_, {inventory, identity_, options_.run, unfenced, &events,
                                            cancel, [this](Millis time) { waitUntil(time); }}));
  return processes_.back();
}

}  // namespace cctl::opsim
