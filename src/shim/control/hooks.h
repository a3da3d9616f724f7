// The programs that this host runs when something happens to a service: `alerts` of the inventory,
// kept here so that they work with nobody connected.
#pragma once

#include <deque>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "protocol/host_settings.h"
#include "shim/host.h"
#include "shim/launch/command.h"

namespace cctl::shim {

struct HookLimits {
  Millis time_limit{30'000};  // then KILL, to the process group
  // Of each program, so that one that hangs holds up no other.
  size_t at_once = 4;
  size_t waiting = 64;  // of more, single crashes are dropped first, which the journal tells
};

// Watches the journal: an event with an `alert` runs every hook that is for it, as the shim's own
// user, with the event as one JSON object on standard input. What fails is journalled as kHook.
// Programs that run when the shim ends are left alone, and then nobody limits their time.
class Hooks {
 public:
  // `loop` and `journal` must outlive it. Takes up what replace() has stored before.
  Hooks(std::string root, Identity identity, EventLoop& loop, Journal& journal,
        HookLimits limits = {});
  ~Hooks();
  Hooks(const Hooks&) = delete;
  Hooks& operator=(const Hooks&) = delete;

  // On disk when it returns. kBadInput for hooks that make no sense; then nothing has changed.
  [[nodiscard]] Result<void> replace(std::vector<protocol::Hook> hooks, const std::string& by = "");
  const std::vector<protocol::Hook>& hooks() const { return hooks_; }
  // Programs that are not there, or whose last run failed, and how.
  std::vector<std::string> problems() const;

  // `on_settled` is told up to which event of the journal all programs have ended; resume() runs
  // those for later events, which a shim that was killed or replaced had not come to the end of.
  // Some run twice then, none not at all. 0: nobody has noted it.
  void onSettled(std::function<void(uint64_t seq)> on_settled);
  void resume(uint64_t settled);

 private:
  struct Job {
    std::vector<std::string> argv;
    protocol::Event event;
  };
  struct Run {
    Job job;
    std::unique_ptr<Command> program;
  };

  void load();
  void onEvent(const protocol::Event& event);
  size_t waitingFor(const std::vector<std::string>& argv) const;
  bool makeRoom(const std::vector<std::string>& argv, protocol::AlertKind alert);
  void wake();
  void beginWaiting();
  void tellSettled();
  void tellProblem();
  void tellDropped();
  void begin(Job job);
  void onEnd(std::list<Run>::iterator run, const CommandResult& result);
  void recordFailure(const Job& job, const std::string& how,
                     std::optional<protocol::ExitReport> exit);

  const std::string root_;
  const Identity identity_;
  EventLoop& loop_;
  Journal& journal_;
  const HookLimits limits_;
  std::vector<protocol::Hook> hooks_;
  uint64_t observation_ = 0;
  std::function<void(uint64_t)> on_settled_;
  uint64_t newest_ = 0;   // event with an alert that was seen
  uint64_t settled_ = 0;  // as it was told last
  std::deque<Job> waiting_;
  std::list<Run> runs_;
  size_t dropped_ = 0;
  std::string problem_;                         // with the file of hooks; empty once told
  std::map<std::string, std::string> failing_;  // by program
  Timer wake_;
};

// What a hook reads: the event as `events -o json` has it, with the host and the cluster.
std::string hookInput(const Identity& identity, const protocol::Event& event);

}  // namespace cctl::shim
