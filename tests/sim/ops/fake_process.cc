// The processes of a fake host: the shim's own lifecycle decides, and this file plays the programs.
#include <algorithm>
#include <csignal>

#include "shim/decide/guest_rules.h"
#include "shim/decide/status.h"
#include "sim/ops/fake_host.h"

namespace cctl::opsim {
namespace {

using protocol::EventKind;
using protocol::InstanceState;
using shim::Phase;
namespace on = shim::on;

constexpr WallTime kNever = WallTime::max();
constexpr const char* kUnreadyAnswer = "HTTP/1.1 503 Service Unavailable";

// Fake hosts run no pre_start, and a job's program runs like a service's.
protocol::GenerationSpec lifecycleSettings(const protocol::GenerationSpec& spec) {
  protocol::GenerationSpec settings;
  settings.restart = spec.restart;
  settings.start_timeout = spec.start_timeout;
  return settings;
}

// When the program or the lifecycle does something by itself.
WallTime nextChange(const shim::Lifecycle& state, const Program& program) {
  if (state.phase == Phase::kPreparing) return state.since;
  if (state.phase == Phase::kReady && program.lifetime) return state.since + *program.lifetime;
  if (state.phase == Phase::kStarting && program.behavior != Behavior::kNeverReady)
    return state.since + program.startup;
  return state.deadline ? WallTime(std::chrono::ceil<Millis>(state.deadline->time_since_epoch()))
                        : kNever;
}

void reflect(FakeGeneration& generation, shim::Transition life) {
  const shim::GenerationRecord& record = life.record;
  generation.state = shim::reportedState(life.state, record);
  if (!generation.ready()) generation.checks.reset();
  generation.up = record.up;
  generation.was_ready = record.was_ready;
  generation.pid = record.process ? record.process->pid : 0;
  generation.restarts = record.restarts;
  generation.since = life.state.since;
  generation.due = nextChange(life.state, generation.program);
  generation.problem = record.failure.empty() ? life.state.attempt.problem : record.failure;
  if (life.state.last_exit)
    generation.last_exit = std::make_shared<protocol::ExitReport>(*life.state.last_exit);
  generation.life = std::make_shared<shim::Transition>(std::move(life));
}

void sendEvents(const FakeHost& host, FakeGeneration& generation, WallTime now,
                std::initializer_list<shim::LifecycleEvent> events) {
  const protocol::GenerationSpec spec = lifecycleSettings(*generation.spec);
  shim::Transition life =
      generation.life ? *generation.life : shim::Transition{{spec.restart, {}, now, 1}, {}, {}};
  life.record.was_ready = generation.was_ready;
  for (const shim::LifecycleEvent& event : events) {
    life = shim::step(
        std::move(life.state), event,
        {spec, spec.secrets, life.record, life.job, SteadyTime(now.time_since_epoch()), now});
    for (const shim::LifecycleAction& action : std::exchange(life.actions, {})) {
      const auto* entry = std::get_if<shim::act::Journal>(&action);
      if (entry == nullptr || !host.on_event) continue;
      const EventKind kind = entry->event.kind;
      if (kind == EventKind::kStart || kind == EventKind::kReady || kind == EventKind::kExit)
        host.on_event(kind, generation, now);
    }
  }
  reflect(generation, std::move(life));
}

on::Exited exitedWith(int status, const std::string& last_line = {}) {
  on::Exited exited;
  exited.exit.report.exit_status = status;
  if (!last_line.empty()) exited.exit.report.last_lines = {last_line};
  return exited;
}

void launch(FakeHost& host, FakeGeneration& generation, WallTime now, const Programs& programs) {
  generation.is_parked = !host.isDataOpen(*generation.spec);
  if (generation.is_parked) {
    generation.due = kNever;
    return;
  }
  generation.data_copy = host.data_copies[generation.spec->dataOwner()];
  generation.program = programs(*generation.spec, host.name);
  if (host.refused_by_primary.contains(generation.spec->service))
    generation.program = Behavior::kNeverReady;
  if (host.bad_disk) generation.program = Behavior::kCrashes;
  generation.launched = generation.spec;
  sendEvents(host, generation, now,
             {on::Prepared{}, on::Spawned{{.pid = host.next_pid++, .started = now}}});
}

void becomeReady(const FakeHost& host, FakeInstance& instance, int number, WallTime now) {
  FakeGeneration& generation = instance.generations.at(number);
  sendEvents(host, generation, now, {on::Healthy{}});
  // An old generation that restarts after a crash does not displace a newer one that runs.
  const bool is_superseded = instance.current > number && generation.restarts > 0 &&
                             instance.generations.at(instance.current).pid != 0;
  if (!is_superseded) instance.current = number;
}

void catchUp(FakeHost& host, FakeInstance& instance, int number, WallTime now,
             const Programs& programs) {
  FakeGeneration& generation = instance.generations.at(number);
  while (generation.due <= now) {
    const WallTime at = generation.due;
    const Phase phase = generation.life->state.phase;
    const Program& program = generation.program;
    if (phase == Phase::kBackoff)
      sendEvents(host, generation, at, {on::Deadline{}});
    else if (phase == Phase::kPreparing)
      launch(host, generation, at, programs);
    else if (phase == Phase::kReady || program.behavior == Behavior::kCrashes)
      sendEvents(host, generation, at,
                 {on::MainEnded{}, exitedWith(program.exit_status, program.last_line)});
    else if (program.behavior == Behavior::kNeverReady)
      sendEvents(host, generation, at,
                 {on::NotReady{kUnreadyAnswer}, on::MainEnded{}, exitedWith(0)});
    else
      becomeReady(host, instance, number, at);
  }
}

void startUnconfirmed(FakeHost& host, WallTime now, const Programs& programs) {
  host.confirm_by = kNever;
  for (auto& [ref, instance] : host.instances) {
    if (instance.current == 0 || instance.held || instance.in_handover) continue;
    const FakeGeneration& current = instance.generations.at(instance.current);
    if (!current.waits || current.spec->boot_waits) continue;
    if (std::ranges::any_of(instance.generations, [](const auto& one) { return one.second.up; }))
      host.confirm_by = now;
    else
      host.start(instance, instance.current, now, programs);
  }
}

}  // namespace

void FakeHost::start(FakeInstance& instance, int number, WallTime now, const Programs& programs) {
  FakeGeneration& generation = instance.generations.at(number);
  generation.waits = false;
  sendEvents(*this, generation, now, {on::Start{}});
  catchUp(*this, instance, number, now, programs);
}

bool FakeHost::stop(FakeGeneration& generation, WallTime now) const {
  const bool ran = generation.pid != 0;
  if (generation.life)
    sendEvents(*this, generation, now, {on::Stop{}, on::MainEnded{}, exitedWith(0)});
  return ran;
}

void FakeHost::killProcess(FakeGeneration& generation, WallTime now) const {
  on::Exited killed;
  killed.exit.report.signal = SIGKILL;
  sendEvents(*this, generation, now, {on::MainEnded{}, killed});
}

void FakeHost::supervise(WallTime now, const Programs& programs) {
  if (now >= confirm_by && powered && shim_runs) startUnconfirmed(*this, now, programs);
  followOwners(now, programs);
  for (auto& [ref, instance] : instances)
    for (auto& [number, generation] : instance.generations) {
      if (checkHealth(generation, now))
        sendEvents(*this, generation, now, {on::MemoryExceeded{1}, on::MainEnded{}, exitedWith(0)});
      catchUp(*this, instance, number, now, programs);
    }
}

bool FakeHost::isDataOpen(const protocol::GenerationSpec& spec) const {
  if (spec.data_of.empty() || ignores_guests) return true;
  const protocol::InstanceRef owner = spec.dataOwner();
  const FakeGeneration* current = currentGeneration(owner);
  const bool is_here = instances.contains(owner);
  const shim::OwnerState state{
      .is_here = is_here,
      .in_handover = is_here ? instances.at(owner).in_handover : moved_away.contains(owner),
      .waits = current != nullptr && current->waits};
  return shim::accessFor({.owner = owner, .is_guest = true}, state) == shim::DataAccess::kOpen;
}

void FakeHost::followOwners(WallTime now, const Programs& programs,
                            const protocol::InstanceRef& closed) {
  for (auto& [ref, instance] : instances)
    for (auto& [number, guest] : instance.generations) {
      if (!guest.up || guest.spec->data_of.empty() || ignores_guests) continue;
      const bool is_open = isDataOpen(*guest.spec) && guest.spec->dataOwner() != closed;
      if (!is_open && guest.pid != 0) {
        sendEvents(*this, guest, now, {on::Restart{}, on::MainEnded{}, exitedWith(0)});
        guest.is_parked = true;
      } else if (is_open && guest.is_parked) {
        guest.due = now;
        catchUp(*this, instance, number, now, programs);
      }
    }
}

WallTime FakeHost::nextDue() const {
  WallTime due = kNever;
  for (const auto& [ref, instance] : instances)
    for (const auto& [number, generation] : instance.generations)
      due = std::min(due, generation.due);
  return due;
}

std::optional<protocol::StartReply> FakeHost::startReply(const protocol::InstanceRef& ref,
                                                         int number) const {
  protocol::StartReply reply;
  reply.generation = number;
  reply.problem = "stopped by another order before it was ready";
  const auto instance = instances.find(ref);
  if (instance == instances.end() || !instance->second.generations.contains(number)) return reply;
  const FakeGeneration& generation = instance->second.generations.at(number);
  if (generation.state == InstanceState::kStarting) return std::nullopt;
  if (generation.state == InstanceState::kStopped) return reply;
  reply.state = generation.state;
  reply.pid = generation.pid;
  reply.problem = generation.ready() ? "" : generation.problem;
  if (generation.ready()) return reply;
  reply.exit = *generation.last_exit;
  if (generation.program.behavior == Behavior::kNeverReady) reply.health_answer = kUnreadyAnswer;
  return reply;
}

}  // namespace cctl::opsim
