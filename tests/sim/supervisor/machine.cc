#include "sim/supervisor/machine.h"

#include <csignal>

namespace cctl::shim::sim {

constexpr int kPids = 300;

void Machine::trace(std::string_view what, std::string_view detail) const {
  if (tracing) fmt::print("{:6} {} {}\n", (now() - ManualClock().wall()).count(), what, detail);
}

void Machine::afterEffect(std::string_view what, std::string_view detail) {
  trace(what, detail);
  if (!planned || --effects_until_fault > 0) return;
  if (planned == Fault::kAnchorDies) return;  // the supervisor notices that between turns
  const Fault fault = *std::exchange(planned, std::nullopt);
  if (fault != Fault::kDiskFills) throw Death{fault};
  trace("FAULT", "the disk is full");
  disk.full = true;
}

Process& Machine::add(Process process) {
  while (process.pid == 0 || processes.contains(process.pid))
    process.pid = last_pid = last_pid % kPids + 1;
  process.ticks = ++last_ticks;
  if (process.run == 0) process.run = process.ticks;
  process.started = now();
  process.exit.exit_status = 0;
  if (process.isOfService()) last_with_pid[process.pid] = process;
  return processes[process.pid] = process;
}

Process* Machine::find(int pid) {
  const auto found = processes.find(pid);
  return found == processes.end() ? nullptr : &found->second;
}

Process* Machine::find(int pid, uint64_t ticks) {
  Process* process = find(pid);
  return process && process->ticks == ticks ? process : nullptr;
}

void Machine::signal(Process& process, int number) {
  if (!process.alive || process.killed) return;
  if (number == SIGTERM && !process.ignores_signals)
    process.ends_at = std::min(process.ends_at, within(400));
  if (number != SIGKILL) return;
  process.killed = true;
  process.ends_at = oneIn(20) ? within(5'000) : now();  // it may hang in the kernel
  process.exit = {};
  process.exit.signal = SIGKILL;
}

// A stranger often gets the PID at once.
void Machine::reap(int pid) {
  if (processes.extract(pid).mapped().isOfService() && oneIn(2))
    add({.pid = pid, .ends_at = within(5'000)});
}

void Machine::tick() {
  clock.advance(kTick);
  std::vector<int> reaped;
  for (auto& [pid, process] : processes) {
    if (process.ends_at > now()) continue;
    if (std::exchange(process.alive, false) && process.isOfService()) {
      trace("ends", std::to_string(pid));
      if (process.exit.exit_status == 0) progress.onCleanExit(process.id);
    }
    if (process.parent == Parent::kAnchor) anchor.exits.push_back(process);
    if (process.parent != Parent::kSupervisor) reaped.push_back(pid);
  }
  for (const int pid : reaped) reap(pid);
}

void Machine::suffer(Fault fault) {
  static constexpr const char* kNames[] = {"the supervisor dies", "the anchor dies", "both die",
                                           "the power fails"};
  trace("FAULT", kNames[static_cast<int>(fault)]);
  const bool loses_memory = fault == Fault::kBothDie || fault == Fault::kPowerFails;
  for (auto& [pid, process] : processes) {
    if (process.role == Role::kCommand && mutant != Mutant::kCommandsSurvive)
      signal(process, SIGKILL);
    if (process.parent == Parent::kSupervisor && !loses_memory)
      process.parent = Parent::kAnchor;
    else if (fault != Fault::kSupervisorDies)
      process.parent = Parent::kOther;
  }
  if (fault == Fault::kPowerFails) {
    ++boot;
    oracle.onBoot();
    if (oneIn(2)) disk.data_mounted_at = within(20'000);
    for (const auto& [pid, process] : std::map(processes)) reap(pid);
    disk.written = disk.synced;
    disk.journal.resize(disk.journal_at_boot = disk.journal_synced);
  }
  if (fault != Fault::kSupervisorDies) oracle.onAnchorLost();
  if (!loses_memory) return;
  anchor = {};
  oracle.onMemoryLost();
}

}  // namespace cctl::shim::sim
