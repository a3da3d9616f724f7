// One run of clusterctl in a simulated world. It supplies the operation's hosts, registers and
// time, injects faults, checks the invariants after every effect, and keeps a trace.
#pragma once

#include "ops/fleet/safety_rules.h"
#include "sim/ops/commands.h"
#include "sim/ops/world.h"

namespace cctl::opsim {

class Process;

// A request to a shim or an access to the registers, just before it happens.
struct Effect {
  std::string host;     // empty: the registers
  std::string op;       // "start", "names-push", ...; "read", "write" or "list" for registers
  std::string subject;  // the instance, service or key
  bool changes = false;
};

// Runs the items of Runtime::forEach in turns, or returns false to have them run inline.
using Interleave =
    std::function<bool(size_t count, size_t at_once, const std::function<void(size_t)>& work)>;

struct RunOptions {
  uint64_t seed = 0;  // decides the order of parallel work; 0 keeps the written order
  // Called before each effect. Lease renewals are not effects.
  std::function<void(Process&, const Effect&)> before_effect = {};
  // Called with the name that the operation gives to each of its steps.
  std::function<void(Process&, std::string_view)> before_step = {};
  // For mutants: may change a request on its way. False drops it and fakes an empty reply.
  std::function<bool(Json& request)> tamper = {};
  // Per service, the most instances that may be down on healthy hosts.
  std::map<std::string, size_t> most_down = {};
  std::function<void(Millis)> wait_until = {};      // see SimRuntime
  std::shared_ptr<const Inventory> inventory = {};  // null: that of the world
  // For a command in a master: its newest inventory, which must outlive the run. May return null.
  std::function<const Inventory*()> newest_inventory = {};
  // Per service, the fewest processes that must work when one is stopped. A fault that comes just
  // before that request is excused, because no command could have seen it.
  std::map<std::string, size_t> least_working = {};
  bool by_colleague = false;  // all other commands are by one person
  std::string pipeline{};     // if set, the command is a job of it, on a new runner
  Interleave interleave{};    // needs `wait_until`
  ops::SafetyRules rules{};   // a mutant lacks one
  // Called just before a host answers a changing request, and again just after that.
  std::function<void(const Effect&, bool is_done)> around_change{};
  size_t forks = 1;  // with `wait_until`; more need `interleave`
};

struct Outcome : Report {
  std::vector<std::string> trace;       // changing effects and events, in order
  std::vector<std::string> violations;  // of the invariants
  std::vector<std::string> warnings;    // "SUBJECT: TEXT"
  size_t writes = 0;                    // register writes and changes of instances
  size_t bytes_sent = 0;
  // The requests of each serial round trip after the login, as the built-in registry would need
  // them.
  std::vector<std::string> round_trips;

  bool done() const { return verdict == Verdict::kDone; }
  bool warned(std::string_view text) const;
  std::string text() const;  // the trace, the violations and the error
};

Outcome run(World& world, const Command& command, const RunOptions& options = {});

// Calls `act` once, before the step or changing effect with this name, such as "publish".
RunOptions atStep(const std::string& name, const std::function<void(Process&)>& act, int nth = 1);
RunOptions atEffect(const std::string& op, const std::function<void(Process&)>& act, int nth = 1);

class Process {
 public:
  virtual ~Process() = default;
  virtual World& world() = 0;
  // SIGKILL: this effect and all later ones fail without effect. With `noticed`, the next command
  // runs on the same machine and sees that the process is gone; otherwise its locks must expire.
  virtual void kill(bool noticed = true) = 0;
  virtual void interrupt() = 0;  // Ctrl-C
  // The next effect is applied, but its reply is lost.
  virtual void loseReply() = 0;
  // The process is suspended until its locks have expired, and `successor` runs meanwhile.
  virtual Outcome pauseFor(const Command& successor) = 0;
  // The same, but too briefly for its locks to expire.
  virtual Outcome yieldTo(const Command& successor) = 0;
  // Excuses the host from the limit on instances that are down.
  virtual FakeHost& afflict(int host) = 0;
};

// What a process is made of. References must outlive it.
struct ProcessSetup {
  const Inventory& inventory;
  ops::Identity identity;
  const RunOptions& options;
  bool unfenced = false;                        // as in Command
  ops::EventSink* events = nullptr;             // null: events go to the trace
  const CancelToken* cancel = nullptr;          // null: only interrupt() cancels
  std::function<void(Millis)> wait_until = {};  // see SimRuntime
};

// A process whose caller runs the operations, as the CLI does.
class OpenProcess : public Process, public ops::HostPool, public registry::Registers {
 public:
  virtual const Outcome& outcome() const = 0;
};
std::unique_ptr<OpenProcess> openProcess(World& world, ProcessSetup setup);

// The invariants that hold after a fenced request has ended processes.
std::vector<std::string> checkEnded(const World& world, const std::string& host,
                                    const std::string& op, const Answer& answer);
// The identity of the next command that starts in this world.
ops::Identity nextIdentity(World& world);

}  // namespace cctl::opsim
