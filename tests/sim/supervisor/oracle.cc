#include "sim/supervisor/oracle.h"

#include <algorithm>
#include <utility>

#include "sim/supervisor/machine.h"

namespace cctl::shim::sim {
namespace {

std::set<uint64_t> runsWith(const std::vector<Entry>& journal, bool (*matches)(const Entry&)) {
  std::set<uint64_t> runs;
  for (const Entry& entry : journal)
    if (matches(entry)) runs.insert(entry.run);
  return runs;
}

bool isStart(const Entry& entry) { return entry.event.kind == protocol::EventKind::kStart; }
bool hasStatus(const Entry& entry) {
  return entry.event.kind == protocol::EventKind::kExit &&
         (entry.event.exit->exit_status || entry.event.exit->signal);
}

}  // namespace

void require(bool holds, Invariant invariant, const char* text) {
  if (!holds) throw Violation{invariant, text};
}

void Oracle::onSpawn(const Process& process, std::optional<WallTime> due) {
  const protocol::GenerationSpec& spec = machine_.disk.specs.at(process.id);
  for (const auto& [pid, other] : machine_.processes) {
    if (!other.runsService() || other.run == process.run || other.id.ref != process.id.ref)
      continue;
    require(other.id != process.id, Invariant::kOneMain, "a generation runs twice");
    const bool overlaps = machine_.disk.specs.at(std::max(process.id, other.id)).overlaps;
    require((!spec.stateful || overlaps) && !spec.schedule, Invariant::kOneStateful,
            "two generations use one data directory");
  }
  require(spec.data_of.empty() || !has_data_left_, Invariant::kCurrentData,
          "a guest starts on data that may have moved");
  Instance& instance = instances_[process.id.ref];
  require(!instance.stopped, Invariant::kStopLasts, "a stopped instance has started");
  if (due && !instance.job_runs.insert(*due).second) checkRetry(process, *due);
  if (process.role == Role::kProgram) instance.latest_program = process.run;
  runs_.insert(process.run);
}

// The backoff leaves time for one retry before the next run.
void Oracle::checkRetry(const Process& process, WallTime due) {
  Instance& instance = instances_[process.id.ref];
  require(machine_.disk.specs.at(process.id).job_retries > 0 &&
              instance.retried_runs.insert(due).second,
          Invariant::kNoRepeatedRun, "a job's run is repeated");
  const auto is_its_success = [&](const Entry& entry) {
    return entry.run == instance.previous_program && hasStatus(entry) &&
           entry.event.exit->exit_status == 0 && entry.event.exit->stopped_for.empty();
  };
  require(
      instance.previous_program == 0 || std::ranges::none_of(machine_.disk.journal, is_its_success),
      Invariant::kNoRepeatedRun, "a job's run is retried after its success");
}

void Oracle::onStartRequested(const protocol::InstanceRef& ref) {
  ++instances_[ref].start_requests;
  instances_[ref].stopped = false;
}

std::function<void()> Oracle::onStopRequested(const protocol::InstanceRef& ref) {
  return [this, ref, starts = instances_[ref].start_requests] {
    if (instances_[ref].start_requests != starts) return;
    instances_[ref].stopped = true;
    for (const auto& [pid, process] : machine_.processes)
      require(!process.runsService() || process.id.ref != ref, Invariant::kStopLasts,
              "a stopped instance has a process");
  };
}

void Oracle::onDataReplaced() {
  has_data_left_ = machine_.disk.handover_marks.contains({"db"});
  for (const auto& [pid, process] : machine_.processes)
    require(!process.runsService() || process.id.ref.service == "db", Invariant::kCurrentData,
            "a guest runs on a replaced copy of the data");
}

void Oracle::onBoot() { boot_ = {machine_.now()}; }

void Oracle::onAttempt(const GenerationId& id) {
  if (boot_) boot_->attempts.push_back(id);
  Instance& instance = instances_[id.ref];
  instance.previous_program = std::exchange(instance.latest_program, 0);
}

// Nothing that depends on it may have been started, if this is its first attempt and it is in time.
void Oracle::onNotifies(const Process& process) const {
  const protocol::GenerationSpec& spec = machine_.disk.specs.at(process.id);
  if (!boot_ || process.role != Role::kProgram || spec.ready.kind != protocol::ProbeKind::kNotify ||
      machine_.now() >= boot_->at + spec.start_timeout ||
      std::ranges::count(boot_->attempts, process.id.ref, &GenerationId::ref) != 1)
    return;
  const auto needs = [](const protocol::GenerationSpec& one, const std::string& service) {
    return std::ranges::count(one.needs, service) > 0;
  };
  for (const GenerationId& id : boot_->attempts) {
    const protocol::GenerationSpec& other = machine_.disk.specs.at(id);
    require(other.schedule || !needs(other, spec.service) || needs(spec, other.service),
            Invariant::kBootOrder, "an instance starts before its dependency after a boot");
  }
}

void Oracle::checkCommands() const {
  for (const auto& [pid, process] : machine_.processes)
    if (process.role == Role::kCommand && process.alive && !process.killed)
      require(machine_.now() <= process.started + kCommandTimeout + kTick,
              Invariant::kCommandDeadline, "a command outlives its deadline");
}

void Oracle::checkJournal() const {
  const std::vector<Entry>& journal = machine_.disk.journal;
  std::set<uint64_t> ended;
  for (const Entry& entry : journal)
    if (isExit(entry) && !ended.insert(entry.process).second)
      throw Violation{Invariant::kExitOnce,
                      fmt::format("the exit of #{} is journaled twice", entry.process)};
  const auto with_exit = runsWith(journal, isExit);
  const auto with_status = runsWith(journal, hasStatus);
  for (const uint64_t run : runs_)
    if (!may_lack_exit_.contains(run) &&
        !(may_lack_status_.contains(run) ? with_exit : with_status).contains(run))
      throw Violation{Invariant::kExitKept,
                      fmt::format("the exit of #{} or its status is lost", run)};
}

void Oracle::onAnchorLost() {
  const auto with_exit = runsWith(machine_.disk.journal, isExit);
  for (const uint64_t run : runs_)
    if (!with_exit.contains(run)) allowLostStatus(run);
}

// Only the disk is left, so what it does not have may be forgotten.
void Oracle::onMemoryLost() {
  const bool is_new_boot = machine_.disk.written.boot_id != std::to_string(machine_.boot);
  const auto known = runsWith(machine_.disk.journal, is_new_boot ? isExit : isStart);
  for (const uint64_t run : runs_)
    if (!known.contains(run)) allowLostExit(run);
  for (const InstanceRecord& record : machine_.disk.written.instances) {
    Instance& instance = instances_[record.ref];
    std::erase_if(instance.job_runs, [&](WallTime due) { return due > record.job.handled_until; });
    if (!record.job.retry_at) continue;
    instance.retried_runs.clear();
    instance.latest_program = 0;
  }
}

}  // namespace cctl::shim::sim
