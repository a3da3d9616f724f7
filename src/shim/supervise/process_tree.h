// The processes of one generation: a main process and its descendants, over all of its restarts.
// HostTree runs them directly on the host, and ContainerTree in a container. Every PID here is one
// that the host sees.
#pragma once

#include <functional>

#include "shim/decide/lifecycle_events.h"
#include "shim/launch/command.h"
#include "shim/supervise/jvms.h"
#include "shim/supervise/probe.h"

namespace cctl::shim {

// May be called at once or from the loop. After MainEnded and Exited, the caller may be destroyed.
using EventSink = std::function<void(LifecycleEvent)>;

// The process that sent an sd_notify(3) message.
struct Sender {
  int pid = 0;
  int session = 0;
  uint64_t tag = 0;  // 0: none, or not looked up
};

struct Listening {
  std::string why_not{};  // empty if it listens
  std::string doubt{};    // something listens, but its owner cannot be told
};

// Destroying it leaves the processes running.
class ProcessTree {
 public:
  virtual ~ProcessTree() = default;

  // Sends Spawned or StartFailed, and later MainEnded. The PID slot is filled before the process
  // runs. `arguments` follow those of the spec.
  virtual void start(Purpose purpose, const std::vector<std::string>& arguments) = 0;
  // Takes over a process of an earlier supervisor. nullopt if it has ended.
  virtual std::optional<on::Adopted> adopt(const ProcessRecord& process) = 0;
  // For a process that ended unobserved: kills what it left. Only the newest owns the output.
  virtual ProcessExit clearMissed(const ProcessRecord& process, bool is_newest) = 0;
  // Makes a member the main process, and returns its start time. nullopt for any other process.
  virtual std::optional<uint64_t> followMain(int pid) = 0;

  // False if the process is gone.
  virtual bool signalMain(int signal) = 0;
  virtual void signalAll(int signal) = 0;
  // A container leaves no cores, so it has the default.
  virtual SignalState signalState() const { return {}; }
  // See the members of SignalState.
  virtual bool catchesStopSignal() const { return false; }
  virtual bool hasWorked() { return false; }
  virtual bool hasLastingFiles() const { return false; }
  // See protocol::InstanceStatus. Ask it only once the program is ready.
  virtual bool savesAtStop() { return false; }
  virtual Jvms jvms() const { return {}; }
  // While a thread dump is printed, standard output stays out of the exit's last lines.
  virtual void setPrintsStacks(bool /*prints*/) {}
  // See the actions of the same names.
  virtual void clear(const act::Clear& how) = 0;
  virtual void abandon() = 0;
  virtual void reap() = 0;
  virtual void close() = 0;
  // Puts the shim settings of a changed spec into force.
  virtual void followSettings() {}
  // Writes unfinished lines of output, because no other supervisor will.
  virtual void flushOutput() = 0;

  // Plans a command with Place::kInside. The starter and its commands may outlive the tree.
  [[nodiscard]] virtual Result<CommandStarter> planInside(Purpose purpose,
                                                          const std::vector<std::string>& argv) = 0;

  virtual bool contains(const Sender& sender) const = 0;
  // False if that is not certain.
  virtual bool hasForeignListener(int port) const = 0;
  // Who accepted a probe's connection to a socket that the generations share.
  virtual Taker takerOf(const protocol::Probe& probe, const std::string& client_address,
                        int client_port) const = 0;
  // A container has a default probe, and a network of its own.
  virtual protocol::Probe readinessProbe(protocol::Probe of_spec) const { return of_spec; }
  virtual void aim(ProbeTarget& /*target*/) const {}
  // Why clients could not reach a program that has passed its probe; empty if they could.
  virtual std::string whyUnreachable() const { return {}; }
  // Whether the program listens on one of the TCP ports that it binds itself.
  virtual Listening listening() const { return {}; }
  // Empty unless a helper of its network keeps ending.
  virtual std::string networkProblem() const { return {}; }
  virtual std::optional<WallTime> lastKillForMemory() const { return std::nullopt; }

  // The main process, or the one that it stands for.
  virtual int programPid() const = 0;
  // That process and all others of the program, without the helpers of a container.
  virtual std::vector<int> processes() const { return {}; }
  virtual uint64_t residentBytes() const = 0;
  virtual void addUsage(protocol::InstanceStatus& status) const = 0;
};

}  // namespace cctl::shim
