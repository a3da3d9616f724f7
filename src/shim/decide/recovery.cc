#include "shim/decide/recovery.h"

#include "protocol/exit_events.h"
#include "protocol/generation_spec.h"
#include "shim/decide/host_shutdown.h"
#include "shim/decide/reports.h"

namespace cctl::shim {
namespace {

using protocol::Event;
using protocol::EventKind;

Event endWithHost(const protocol::InstanceRef& ref, GenerationRecord& record) {
  // This process has no exit report, so the report of an earlier shutdown would pass for its own.
  const auto last = protocol::decodeReply<protocol::ExitReport>(record.last_exit.text);
  if (last && last->stopped_for == kStoppedForShutdown) record.last_exit = {};
  Event event = eventAbout({ref, record.generation}, EventKind::kLost, protocol::kEndedWithHost);
  event.pid = record.process->pid;
  return event;
}

// By the name of the generation.
std::map<std::string, Event> startsWithoutExit(const std::vector<Event>& journal) {
  std::map<std::string, Event> starts;
  for (const Event& event : journal) {
    const std::string name = GenerationId::of(event).name();
    if (event.kind == EventKind::kStart && event.pid > 0) starts[name] = event;
    if (event.exit && starts.contains(name) && starts[name].pid == event.exit->pid)
      starts.erase(name);
  }
  return starts;
}

// The last supervisor replaced this process, and died before it journaled the exit.
std::optional<Event> lossOfReplaced(const StateData& state, const Event& start, WallTime now) {
  const auto id = GenerationId::of(start);
  for (const InstanceRecord& instance : state.instances)
    for (const GenerationRecord& record : instance.generations) {
      if (GenerationId{instance.ref, record.generation} != id) continue;
      if (record.process && record.process->pid == start.pid) break;  // planRecovery() sees it
      protocol::ExitReport report;
      report.pid = start.pid;
      report.at = now;
      report.uptime = std::max(Millis(0), now - start.at);
      report.restarts = record.restarts;
      return lostExitEvent(id, start.version, report,
                           record.up && !(record.process && record.process->restarting));
    }
  return std::nullopt;
}

bool slotHasOwnName(const Evidence& evidence) {
  return evidence.at_slot &&
         evidence.at_slot->name ==
             GenerationId{evidence.instance.ref, evidence.record.generation}.name();
}

// The kernel wrote the PID before the process ran. By now it may be another process's.
ProcessRecord processInSlot(const Evidence& evidence, const protocol::GenerationSpec& spec) {
  const std::optional<SeenProcess>& seen = evidence.at_slot;
  if (slotHasOwnName(evidence) || (seen && seen->unnamed_child)) {
    ProcessRecord process{seen->pid, seen->start_ticks, seen->started};
    // It sends READY=1 only once, and the state that knew of it is lost.
    process.ready = evidence.instance.remade && evidence.record.was_ready &&
                    spec.ready.kind == protocol::ProbeKind::kNotify;
    process.pre_start = spec.pre_start && seen->pre_start;
    return process;
  }
  if (const auto& exit = evidence.exit_at_slot)
    return {exit->pid, exit->start_ticks, exit->started};
  return {.pid = evidence.slot, .start_ticks = 0, .started = evidence.now};
}

Recovery::Then withoutProcess(const Evidence& evidence, const protocol::GenerationSpec& spec) {
  if (!evidence.record.up) return Recovery::Then::kRest;
  const bool may_have_moved = (spec.stateful || spec.schedule) && evidence.watched;
  const bool waits = evidence.instance.in_handover ||
                     (evidence.boot != Boot::kSame && (spec.boot_waits || may_have_moved));
  return waits ? Recovery::Then::kWait : Recovery::Then::kStart;
}

}  // namespace

Boot bootOf(const StateData& state, const std::string& boot_id) {
  if (state.boot_id == boot_id) return Boot::kSame;
  return state.boot_id.empty() ? Boot::kUnknown : Boot::kNew;
}

std::vector<Event> resetAfterBoot(StateData& state, Boot boot, SteadyTime now) {
  std::vector<Event> events;
  for (InstanceRecord& instance : state.instances) {
    for (GenerationRecord& record : instance.generations) {
      if (boot == Boot::kNew && record.process) events.push_back(endWithHost(instance.ref, record));
      record.process.reset();
      record.backoff = {};  // its times are of the last boot's clock
      record.booting = boot == Boot::kNew && record.was_ready && (record.up || record.waits);
      record.up = record.generation == instance.current && !instance.held;
      record.booted_at.reset();
      if (!record.up) continue;
      record.failure.clear();
      record.booted_at = std::chrono::ceil<Millis>(now.time_since_epoch());
    }
    if (instance.held && instance.current != 0)
      events.push_back(eventAbout({instance.ref, instance.current}, EventKind::kStop,
                                  "stays down: stopped by " + instance.held_by));
  }
  return events;
}

bool isAlive(const ProcessRecord& process, const std::optional<SeenProcess>& seen) {
  return seen && seen->alive && seen->start_ticks == process.start_ticks;
}

// A recorded process that lives is the main one, whatever the environments say: after MAINPID they
// still have the first PID.
ScanPlan planScan(const StateData& state, const std::set<std::string>& alive,
                  const ProcessScan& scan, const std::vector<Event>& journal, WallTime now) {
  ScanPlan plan;
  const std::map<std::string, Event> starts = startsWithoutExit(journal);
  for (const auto& [name, start] : starts)
    if (!alive.contains(name)) plan.slots[name] = start.pid;
  for (const SeenProcess& orphan : scan.orphans)
    if (!alive.contains(orphan.name)) plan.kill.push_back(orphan);
  for (const SeenProcess& main : scan.mains) {
    if (!alive.contains(main.name)) plan.slots[main.name] = main.pid;
    const auto start = starts.find(main.name);
    if (start == starts.end() || start->second.pid == main.pid) continue;
    if (auto loss = lossOfReplaced(state, start->second, now))
      plan.journal.push_back(std::move(*loss));
  }
  return plan;
}

// A start can overtake the write that marks its generation as prepared.
bool needsRecovery(const GenerationRecord& record, int slot) {
  return slot != 0 || record.process || (record.prepared && (record.up || !record.failure.empty()));
}

Recovery planRecovery(const Evidence& evidence, const protocol::GenerationSpec& spec) {
  const std::optional<ProcessRecord>& recorded = evidence.record.process;
  Recovery plan;
  plan.then = withoutProcess(evidence, spec);
  if (!recorded && evidence.slot == 0) return plan;
  plan.is_unrecorded = !recorded || (evidence.slot != 0 && evidence.slot != recorded->pid);
  plan.record_earlier_exit = recorded && plan.is_unrecorded;
  plan.newest = plan.is_unrecorded ? processInSlot(evidence, spec) : *recorded;
  const bool lives =
      isAlive(plan.newest, plan.is_unrecorded ? evidence.at_slot : evidence.at_recorded_pid);
  plan.process = lives ? Recovery::Process::kAdopt : Recovery::Process::kRecordExit;
  return plan;
}

Recovery planRecoveryWithoutSpec(const Evidence& evidence, const Error& why) {
  const std::optional<ProcessRecord>& recorded = evidence.record.process;
  Recovery plan;
  if (recorded && isAlive(*recorded, evidence.at_recorded_pid))
    plan.newest = *recorded;
  else if (slotHasOwnName(evidence) && evidence.at_slot->alive)
    plan.newest = {evidence.slot, evidence.at_slot->start_ticks};
  else
    return plan;
  plan.process = isSpecDamaged(why) ? Recovery::Process::kKill : Recovery::Process::kLeave;
  return plan;
}

bool isSpecDamaged(const Error& why) {
  return why.code == Code::kCorrupt || why.code == Code::kNotFound || why.code == Code::kBadInput;
}

std::string whyItWaits(const InstanceRecord& instance, const protocol::GenerationSpec& spec) {
  if (instance.in_handover)
    return "waits for the end of its move or copy; after an interruption, run 'clusterctl sync'";
  if (spec.boot_waits)
    return "waits since its host started (boot: wait); 'clusterctl sync' starts it";
  return fmt::format("waits up to {} for the leader to confirm that it still belongs here",
                     formatDuration(kConfirmWithin));
}

}  // namespace cctl::shim
