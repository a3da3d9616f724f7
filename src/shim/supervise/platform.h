// All that the supervisor needs from its host. shim/platform has the real implementation, and
// tests/sim/supervisor has a fake one.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>

#include "shim/decide/due_restart.h"
#include "shim/decide/recovery.h"
#include "shim/launch/command.h"
#include "shim/supervise/process_tree.h"
#include "shim/supervise/sockets.h"

namespace cctl::shim {

class BackupTools;
class LogFile;

// What outlasts a supervisor.
class Storage {
 public:
  virtual ~Storage() = default;

  // The state; see State for when a change survives what.
  virtual StateData& state() = 0;
  virtual InstanceRecord& findOrAdd(const protocol::InstanceRef& ref) = 0;
  virtual void touch() = 0;
  virtual void touchMemory() = 0;
  virtual void remember() = 0;
  virtual void whenDurable(std::function<void(Result<void>)> done) = 0;

  InstanceRecord* find(const protocol::InstanceRef& ref) {
    const auto found = std::ranges::find(state().instances, ref, &InstanceRecord::ref);
    return found == state().instances.end() ? nullptr : &*found;
  }
  GenerationRecord* find(const GenerationId& id) {
    InstanceRecord* instance = find(id.ref);
    return instance ? instance->find(id.generation) : nullptr;
  }

  // The journal. An event is written at the end of the loop's turn, before the state.
  virtual void journal(protocol::Event event) = 0;
  virtual void flushJournal() = 0;
  virtual bool hasStartOf(const ProcessRecord& process) = 0;
  virtual bool hasExitOf(const ProcessRecord& process) = 0;
  // The newest of this boot. None if the last shim left in order, because the state is complete.
  virtual std::vector<protocol::Event> recentEvents() = 0;

  // The PID slots, by GenerationId::name(). They last as long as the anchor.
  virtual int slot(const std::string& name) = 0;
  virtual void setSlot(const std::string& name, int pid) = 0;
  virtual bool slotsAreComplete() = 0;
  virtual void markSlotsComplete() = 0;

  // The files of generations and instances; see generation_files.h and handover_mark.h.
  [[nodiscard]] virtual Result<protocol::GenerationSpec> readSpec(const GenerationId& id) = 0;
  // Fails if this host cannot run the spec. Can be repeated.
  [[nodiscard]] virtual Result<void> writeFiles(const protocol::GenerationSpec& spec) = 0;
  [[nodiscard]] virtual Result<void> rewriteFiles(const protocol::GenerationSpec& spec) = 0;
  virtual void repairSpec(const GenerationId& id) = 0;
  virtual void claimDirs(const protocol::GenerationSpec& spec) = 0;
  [[nodiscard]] virtual Result<void> linkCurrent(const GenerationId& id) = 0;
  virtual bool hasData(const protocol::InstanceRef& ref) = 0;
  virtual bool isDataAbsent(const protocol::InstanceRef& ref) = 0;  // see data_notes.h
  virtual bool hasHandoverMark(const protocol::InstanceRef& ref) = 0;
  [[nodiscard]] virtual Result<void> setHandoverMark(const protocol::InstanceRef& ref,
                                                     bool is_set) = 0;
  virtual std::shared_ptr<LogFile> logOf(const protocol::InstanceRef& ref) = 0;
  virtual void discardTemporaryFiles(const GenerationId& id) = 0;
  // Removes its files and its PID slot, but not its record.
  virtual void discard(const GenerationId& id) = 0;
  // Removes the record of an instance without generations. Its logs and data stay.
  virtual void removeInstance(const protocol::InstanceRef& ref) = 0;

  // The generation whose output the last supervisor was writing when it died, until it is adopted.
  virtual std::optional<std::string> interruptedOutput() = 0;
  virtual void dropInterruptedOutput() = 0;
  // Closes the pipes and sockets that the anchor has kept and no generation has taken.
  virtual void dropUnclaimed() = 0;
};

// What must happen before each start of a generation.
class Preparation {
 public:
  virtual ~Preparation() = default;
  // Replaces one in progress. Sends Prepared or StartFailed, and perhaps ReleaseAltered later.
  virtual void begin(StartCause cause) = 0;
  virtual void cancel() = 0;
  // A quick test of whether a restart would fail.
  [[nodiscard]] virtual Result<void> predict() const = 0;
};

// Starts and finds processes.
class Driver {
 public:
  enum class Detail { kIdentity, kWithMarks };
  enum class Files { kInPlace, kStaged /* a process uses the generation's own */ };

  virtual ~Driver() = default;

  // `spec` must outlive the result, which sees its changes.
  virtual std::unique_ptr<ProcessTree> makeTree(const protocol::GenerationSpec& spec,
                                                EventSink sink) = 0;
  virtual std::unique_ptr<Preparation> makePreparation(const protocol::GenerationSpec& spec,
                                                       EventSink sink) = 0;
  [[nodiscard]] virtual Result<std::unique_ptr<Command>> startCheck(
      const protocol::GenerationSpec& spec, Files files, Command::Done done) = 0;

  virtual std::string bootId() = 0;
  virtual Sender sender(int pid, Detail detail) = 0;
  virtual std::optional<SeenProcess> inspect(int pid, Detail detail) = 0;
  // The last process with this PID in the anchor's exit log.
  virtual std::optional<SeenProcess> findExit(int pid) = 0;
  virtual ProcessScan scan() = 0;
  // Neither signals a newer process with the same PID.
  virtual void kill(const SeenProcess& process) = 0;
  virtual void killSession(const ProcessRecord& process) = 0;
};

struct Platform {
  EventLoop& loop;
  Storage& storage;
  Driver& driver;
  BackupTools& backup_tools;
  Sockets& sockets;
  std::string host;
  std::string advertise;  // may be empty
  unsigned seed = 0;
  std::function<void(const protocol::InstanceRef&)> on_state_change;
  std::function<uint64_t()> names_revision;  // the highest that was pushed to this host
  std::function<std::vector<protocol::BlockedEndpoint>(const std::string& service)> blocked;
  std::function<std::string(const protocol::InstanceRef&)> missing_disk;
  std::function<void(const protocol::GenerationSpec&, protocol::InstanceStatus&)> add_address{};
  std::function<protocol::LayerDatabases(const protocol::GenerationSpec&)> layer_databases{};
  std::string root{};
  // The endpoints and the host's memory, for a restart that is due. Unset: it waits for no turn.
  std::function<TurnSituation(const std::string& service)> turn_situation{};
  size_t starts_at_once = 1;  // see decide/start_turns.h
  // Whether an operator has taken this generation out of traffic.
  std::function<bool(const protocol::GenerationSpec&)> is_drained{};
  // As they were last pushed to this host. Unset: a backup waits for no slot.
  std::function<std::vector<Endpoint>(const std::string& service)> registered_endpoints{};
};

}  // namespace cctl::shim
