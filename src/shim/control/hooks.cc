#include "shim/control/hooks.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <nlohmann/json.hpp>

#include "base/text.h"
#include "model/core/host_paths.h"
#include "shim/os/sealed_file.h"

namespace cctl::shim {
namespace {

using protocol::AlertKind;
using protocol::EventKind;
using protocol::ExitReport;

constexpr char kKind[] = "hooks";
constexpr size_t kMaxHooks = 64;
constexpr uint64_t kNewest = 1'000;  // events: far more than wait

Result<void> checkHooks(const std::vector<protocol::Hook>& hooks) {
  if (hooks.size() > kMaxHooks) return fail(Code::kBadInput, "more than {} hooks", kMaxHooks);
  for (const protocol::Hook& hook : hooks) {
    const bool absolute = !hook.argv.empty() && hook.argv.front().starts_with('/');
    const bool text = std::all_of(hook.argv.begin(), hook.argv.end(), [](const std::string& word) {
      return word.find('\0') == std::string::npos;
    });
    if (!absolute || !text || hook.on.empty())
      return fail(Code::kBadInput,
                  "a hook wants the absolute path of a program, and what to be run for");
  }
  return {};
}

}  // namespace

std::string hookInput(const Identity& identity, const protocol::Event& event) {
  Json json = protocol::encode(event);
  json["host"] = identity.host;
  json["cluster"] = identity.cluster;
  return dumpJson(json) + "\n";
}

Hooks::Hooks(std::string root, Identity identity, EventLoop& loop, Journal& journal,
             HookLimits limits)
    : root_(std::move(root)),
      identity_(std::move(identity)),
      loop_(loop),
      journal_(journal),
      limits_(limits) {
  load();
  observation_ = journal_.observe([this](const protocol::Event& event) { onEvent(event); });
}

Hooks::~Hooks() { journal_.unobserve(observation_); }

void Hooks::load() {
  const std::string path = paths::hooksFile(root_);
  const auto json = readSealed(path, kKind);
  if (!json && json.error().code == Code::kNotFound) return;
  auto stored = json ? protocol::decode<protocol::HooksRequest>(*json)
                     : Result<protocol::HooksRequest>(fail(json.error()));
  if (stored)
    if (auto checked = checkHooks(stored->hooks); !checked) stored = fail(checked.error());
  if (stored) {
    hooks_ = std::move(stored->hooks);
    return;
  }
  problem_ = stored.error().message;
  wake();  // the journal is opened after this
}

Result<void> Hooks::replace(std::vector<protocol::Hook> hooks, const std::string& by) {
  if (hooks == hooks_) return {};
  CCTL_CHECK(checkHooks(hooks));
  CCTL_CHECK(writeSealed(paths::hooksFile(root_), kKind,
                         protocol::encode(protocol::HooksRequest{hooks}), Sync::kYes));
  hooks_ = std::move(hooks);
  newest_ = journal_.lastSeq();  // what came before is for nobody
  wake();
  protocol::Event event;
  event.kind = EventKind::kOrder;
  event.by = by;
  event.text = fmt::format("alerts changed: {}", counted(hooks_.size(), "program"));
  journal_.append(std::move(event));
  return {};
}

std::vector<std::string> Hooks::problems() const {
  std::vector<std::string> problems;
  for (const protocol::Hook& hook : hooks_) {
    const std::string& program = hook.argv.front();
    if (::access(program.c_str(), X_OK) != 0)
      problems.push_back(fmt::format("alert {} cannot be run: {}", program, std::strerror(errno)));
    else if (const auto found = failing_.find(program); found != failing_.end())
      problems.push_back(found->second);
  }
  return problems;
}

void Hooks::onEvent(const protocol::Event& event) {
  if (!event.alert || hooks_.empty()) return;
  newest_ = event.seq;
  for (const protocol::Hook& hook : hooks_) {
    if (std::find(hook.on.begin(), hook.on.end(), *event.alert) == hook.on.end()) continue;
    if (waitingFor(hook.argv) < limits_.waiting || makeRoom(hook.argv, *event.alert))
      waiting_.push_back({hook.argv, event});
  }
  wake();
}

size_t Hooks::waitingFor(const std::vector<std::string>& argv) const {
  return static_cast<size_t>(std::count_if(waiting_.begin(), waiting_.end(),
                                           [&](const Job& job) { return job.argv == argv; }));
}

// One alert is dropped: the oldest crash that waits, or else the new one. A crash loop says more
// than the crashes that it is made of.
bool Hooks::makeRoom(const std::vector<std::string>& argv, AlertKind alert) {
  ++dropped_;
  if (alert == AlertKind::kCrash) return false;
  const auto crash = std::find_if(waiting_.begin(), waiting_.end(), [&](const Job& job) {
    return job.argv == argv && job.event.alert == AlertKind::kCrash;
  });
  if (crash == waiting_.end()) return false;
  waiting_.erase(crash);
  return true;
}

void Hooks::onSettled(std::function<void(uint64_t)> on_settled) {
  on_settled_ = std::move(on_settled);
}

void Hooks::resume(uint64_t settled) {
  const uint64_t last = journal_.lastSeq();
  newest_ = settled == 0 ? last : std::min(settled, last);  // a loss of power may have cut it
  const uint64_t after = std::max(newest_, journal_.beforeNewest(kNewest));
  for (const protocol::Event& event : journal_.read(after, std::nullopt, kNewest)) onEvent(event);
  if (!hooks_.empty()) wake();
}

// Those that run and those that wait are in the order of their events, but for what runs longer.
void Hooks::tellSettled() {
  uint64_t settled = newest_;
  for (const Run& run : runs_) settled = std::min(settled, run.job.event.seq - 1);
  if (!waiting_.empty()) settled = std::min(settled, waiting_.front().event.seq - 1);
  if (settled == settled_ || !on_settled_) return;
  on_settled_(settled_ = settled);
}

// From the loop: whoever appends is in the middle of restarting the service.
void Hooks::wake() {
  if (!wake_.pending()) wake_ = loop_.after(Millis(0), [this] { beginWaiting(); });
}

void Hooks::beginWaiting() {
  tellProblem();
  tellDropped();
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    const auto running = std::count_if(runs_.begin(), runs_.end(),
                                       [&](const Run& run) { return run.job.argv == next->argv; });
    if (static_cast<size_t>(running) >= limits_.at_once) {
      ++next;
      continue;
    }
    Job job = std::move(*next);
    next = waiting_.erase(next);
    begin(std::move(job));
  }
  tellSettled();
}

void Hooks::tellProblem() {
  if (problem_.empty()) return;
  protocol::Event event;
  event.kind = EventKind::kLost;
  event.text = std::exchange(problem_, {}) +
               "; no alerts are run until the next command that changes something";
  journal_.append(std::move(event));
}

void Hooks::tellDropped() {
  const bool is_full = std::any_of(hooks_.begin(), hooks_.end(), [this](const auto& hook) {
    return waitingFor(hook.argv) >= limits_.waiting;
  });
  if (dropped_ == 0 || is_full) return;
  protocol::Event event;
  event.kind = EventKind::kHook;
  event.text = fmt::format("{} not run: more than {} were waiting",
                           counted(std::exchange(dropped_, 0), "alert"), limits_.waiting);
  journal_.append(std::move(event));
}

void Hooks::begin(Job job) {
  const std::string input = hookInput(identity_, job.event);
  const auto run = runs_.insert(runs_.end(), {std::move(job), nullptr});
  run->program = startTool(loop_, run->job.argv, input, limits_.time_limit,
                           [this, run](const CommandResult& result) { onEnd(run, result); });
}

void Hooks::onEnd(std::list<Run>::iterator run, const CommandResult& result) {
  if (result.succeeded())
    failing_.erase(run->job.argv.front());
  else
    recordFailure(run->job, result.describe(),
                  result.not_started ? std::nullopt : std::optional(result.exit));
  runs_.erase(run);
  wake();
}

void Hooks::recordFailure(const Job& job, const std::string& how, std::optional<ExitReport> exit) {
  protocol::Event event;
  event.kind = EventKind::kHook;
  event.service = job.event.service;
  event.index = job.event.index;
  event.generation = job.event.generation;
  event.version = job.event.version;
  event.text = fmt::format("alert {} failed: {}", job.argv.front(), how);
  failing_[job.argv.front()] = event.text;
  event.exit = std::move(exit);
  journal_.append(std::move(event));
}

}  // namespace cctl::shim
