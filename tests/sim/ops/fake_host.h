// A host and its shim as a plain value, so that a whole cluster can be copied.
// tests/e2e/shim/test_shim_contract.py holds it to the behavior of the real shim.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "protocol/generation_spec.h"
#include "protocol/host_settings.h"
#include "protocol/ingress.h"
#include "protocol/names.h"
#include "protocol/stored_secrets.h"
#include "protocol/watch.h"
#include "shim/decide/due_restart.h"

namespace cctl::shim {
struct Transition;
}

namespace cctl::opsim {

constexpr char kRestoredData[] = "restored";

enum class Behavior {
  kServes,
  kCrashes,       // exits before it is ready, every time
  kLoopbackOnly,  // passes its health check, but other hosts cannot reach it
  kNeverReady,    // runs, but fails its health check
};

enum class OnReload { kGoesOn, kEnds, kFailsCheck };

// What one process of a service does.
struct Program {
  Program(Behavior what = Behavior::kServes) : behavior(what) {}

  Behavior behavior;
  Millis startup{0};               // until it is ready or crashes
  std::optional<Millis> lifetime;  // it exits by itself this long after it became ready
  int exit_status = 3;
  std::string last_line;  // of its output
  std::optional<Millis>
      lapses_after;  // it fails its readiness check from this long after its first
  OnReload on_reload = OnReload::kGoesOn;
};
using Programs = std::function<Program(const protocol::GenerationSpec&, const std::string& host)>;

struct FakeGeneration {
  std::map<std::string, int> ports;
  std::shared_ptr<const protocol::GenerationSpec> spec;  // null until it is prepared
  protocol::InstanceState state = protocol::InstanceState::kStopped;
  bool up = false;  // the shim keeps it running
  bool was_ready = false;
  bool waits = false;      // after a reboot
  bool is_parked = false;  // a guest whose start waits for the data
  int data_copy = 0;       // the one that its process has opened; see FakeHost::data_copies
  int pid = 0;
  WallTime since{};
  WallTime due = WallTime::max();  // when its state changes by itself
  Program program;
  std::shared_ptr<const protocol::GenerationSpec> launched;  // the spec when its process started
  int restarts = 0;
  std::string problem;
  std::shared_ptr<const protocol::ExitReport> last_exit;
  // The lifecycle's last step, which the fields above reflect; null after a boot.
  std::shared_ptr<const shim::Transition> life;

  int primary_pid = 0;  // its process that was elected
  int lagging_pid = 0;  // the same for one that has stopped replicating
  int unready_pid = 0;  // ... that fails its repeated readiness check
  int leaking_pid = 0;  // ... that is above `restart.memory`

  // What the shim has found since the process became ready (fake_health.cc).
  struct Checks {
    WallTime next_at{};
    std::optional<protocol::FailingCheck> failing{};
    std::optional<shim::DueRestart> due_restart{};
  };
  std::optional<Checks> checks;

  bool isPrimary() const { return ready() && primary_pid == pid; }
  bool ready() const { return state == protocol::InstanceState::kReady; }
};

struct FakeInstance {
  std::map<int, FakeGeneration> generations;
  int current = 0;
  int next = 1;
  bool held = false;
  std::string held_by;
  bool in_handover = false;
};

// A ready process that a request ended.
struct EndedProcess {
  protocol::InstanceRef ref;
  std::map<std::string, int> ports;
  bool worked = false;  // it passed its readiness check
};

struct Answer {
  std::vector<std::string> items;
  std::string reply;
  bool accepted = true;  // false: the request was refused and changed nothing
  std::vector<EndedProcess> ended;
  // The reply is missing, because this generation is still starting. See FakeHost::startReply().
  std::optional<std::pair<protocol::InstanceRef, int>> awaited = {};
  std::string data = {};

  std::string frames(uint32_t id) const;
};

struct FakeHost {
  // Answers one request of the control protocol.
  Answer handle(const Json& request, WallTime now, const Programs& programs);
  // From now on, `serve(FakeHost&, const Request&)` answers requests of this type with a
  // Result<Reply>. It takes precedence over the built-in answer.
  template <typename Request, typename Serve>
  void answerWith(Serve serve) {
    handlers[protocol::opOf<Request>()] = [serve](FakeHost& host, const Json& json) mutable {
      const auto reply = protocol::decode<Request>(json).and_then(
          [&](const Request& request) { return serve(host, request); });
      Answer answer;
      answer.accepted = reply.has_value();
      answer.reply = reply ? protocol::encodeReply(*reply) : protocol::encodeError(reply.error());
      return answer;
    };
  }
  // What a status request for this service (empty: all) lists.
  std::vector<protocol::InstanceStatus> statuses(const std::string& service) const;

  // What a boot would start; null if there is none.
  const FakeGeneration* currentGeneration(const protocol::InstanceRef& ref) const;
  void powerOff();
  // It loses power, and comes back with an empty disk and a new shim.
  void wipe();
  void boot(WallTime now, const Programs& programs);

  // The life of processes (fake_process.cc).
  void start(FakeInstance& instance, int number, WallTime now, const Programs& programs);
  // Returns whether it had a process.
  bool stop(FakeGeneration& generation, WallTime now) const;
  void killProcess(FakeGeneration& generation, WallTime now) const;
  // Makes the changes of state that are due: readiness, time-outs, exits and restarts.
  void supervise(WallTime now, const Programs& programs);
  WallTime nextDue() const;
  // Repeats the readiness check if that is due, and returns whether it must restart for its memory.
  bool checkHealth(FakeGeneration& generation, WallTime now) const;
  // Stops and starts the guests as their owners' states demand. The data of `closed` is closed too.
  void followOwners(WallTime now, const Programs& programs,
                    const protocol::InstanceRef& closed = {});
  bool isDataOpen(const protocol::GenerationSpec& spec) const;
  // nullopt while the generation is starting.
  std::optional<protocol::StartReply> startReply(const protocol::InstanceRef& ref,
                                                 int number) const;

  bool reachable() const { return powered && !cut && !frozen; }
  // The generation that accepts connections on these ports; null if there is none.
  const FakeGeneration* listening(const protocol::InstanceRef& ref,
                                  const std::map<std::string, int>& ports) const;

  std::string name;
  std::string address;
  uint64_t memory = uint64_t{4} << 30;
  int cpus = 4;
  uint64_t disk_total = uint64_t{100} << 30;
  uint64_t disk_free = uint64_t{50} << 30;   // as it is reported, whatever `disk_full` says
  std::set<std::string> refused_by_primary;  // services whose member here cannot replicate
  std::string boot_hook_problem;
  bool watched = false;                   // by a master
  bool gets_turns = false;                // from that master
  WallTime confirm_by = WallTime::max();  // then it starts what waits for the leader
  // By "op". Set one directly to stream items; otherwise use answerWith().
  std::map<std::string, std::function<Answer(FakeHost&, const Json& request)>> handlers;
  // Called when a process starts, becomes ready or exits.
  std::function<void(protocol::EventKind, const FakeGeneration&, WallTime)> on_event;
  // By master: passes it a command's question. The answers come by the question's ID.
  std::map<std::string, std::function<void(const protocol::LeaderQuestion&)>> watchers;
  std::map<std::string, protocol::LeaderAnswer> leader_answers;

  // Faults.
  bool powered = true;
  bool cut = false;
  bool frozen = false;  // its shim answers nothing
  // By SSH's keepalive. If only the shim hangs, a request waits for its own deadline instead.
  Millis silence_noticed_after{15'000};
  bool disk_full = false;
  bool bad_disk = false;  // every program, check and hook crashes at its start
  bool shim_runs = true;
  bool shim_can_start = true;
  bool proxy_stuck = false;  // its views keep showing the previous endpoints
  Millis latency{0};
  bool was_cut_off = false;  // from some client, which may still take it for unreachable
  int sessions = 0;          // raising it ends every SSH session
  int connections = 0;       // raising it ends every connection to the shim

  // The shim's state.
  std::map<protocol::InstanceRef, FakeInstance> instances;
  std::map<std::string, uint64_t> tokens;
  std::map<std::pair<std::string, std::string>, std::string> releases;  // digests
  std::map<std::pair<std::string, std::string>, WallTime> arrivals;     // of the releases
  std::map<std::string, std::shared_ptr<const std::string>> specs;
  std::map<std::string, std::vector<std::string>> spec_order;  // by service, the oldest first
  std::map<std::string, protocol::NamedService> names;
  // By service and spec. The empty spec has the newest values.
  std::map<std::pair<std::string, std::string>, protocol::StoredSecrets> secrets;
  protocol::IngressTable ingress;
  protocol::IngressListener ingress_listener;
  std::map<std::string, std::string> runs;            // the version of each hook, by its ID
  std::string failing_hook;                           // "pre_deploy" or "post_deploy"
  std::map<protocol::InstanceRef, std::string> data;  // a digest of each data directory
  std::set<protocol::InstanceRef> noted;              // stateful instances that have started here
  std::map<protocol::InstanceRef, int> data_copies;   // how often each directory was replaced
  std::set<protocol::InstanceRef> moved_away;         // the handover marks of removed instances
  std::set<std::string>
      stopped_late;  // guests that still ran when their owner was stopped for its data
  // The version that a restore with another one has replaced, until the owner runs it again.
  std::map<protocol::InstanceRef, std::string> replaced_versions;
  bool ignores_guests = false;  // for a mutant
  struct Restore {
    uint64_t token = 0;
    std::optional<std::string> previous;
    bool was_noted = false;
  };
  std::map<protocol::InstanceRef, Restore> restores;
  std::map<protocol::InstanceRef, protocol::BackupLineage> lineages;  // of members
  bool reaches_snapshot = false;  // the repository of each instance 0 has one, of kRestoredData
  bool hides_restarts = false;    // for a mutant
  protocol::SettingsReply settings;
  int next_port = 0;  // offset in the pool
  int next_pid = 100;
};

// Whether a request with this "op" can start, stop, signal or rewrite an instance.
bool changesInstances(const std::string& op);
// Whether it changes anything on the host.
bool changesHost(const std::string& op);

}  // namespace cctl::opsim
