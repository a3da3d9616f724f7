#include "shim/decide/status.h"

#include "protocol/needs.h"
#include "shim/decide/job_plan.h"
#include "shim/decide/redaction.h"
#include "shim/decide/start_turns.h"

namespace cctl::shim {
namespace {

using protocol::InstanceState;

protocol::JobStatus jobStatusOf(const Lifecycle& state, const Situation& situation) {
  const JobRecord& job = situation.job;
  protocol::JobStatus status;
  if (state.on_schedule && !situation.record.finishes_run)
    status.next_run =
        nextJobRun(*situation.spec.schedule, std::max(job.handled_until, situation.wall));
  const bool retries = state.on_schedule && job.failed_attempts > 0 &&
                       job.retrying_generation == situation.spec.generation;
  if (situation.record.process || retries) status.running_since = job.running_since;
  if (retries) status.failed_attempts = job.failed_attempts;
  if (const auto last = protocol::decodeReply<protocol::JobRun>(job.last_run.text))
    status.last_run = *last;
  status.missed_run = job.missed_run;
  if (status.running_since && state.on_schedule && !status.missed_run)
    status.missed_run = planJob(*situation.spec.schedule, job.handled_until, situation.wall).missed;
  return status;
}

std::string describeLostDependency(const protocol::GenerationSpec& spec,
                                   const ProcessRecord& process) {
  for (const std::string& needed : spec.read_at_start)
    if (process.needs && protocol::knowsNoEndpoint(*process.needs, spec.needs, needed))
      return fmt::format(
          "it was started with addresses of {0} that no longer serve; run 'clusterctl restart "
          "{1}', "
          "and set `on_change: {{{0}: restart}}`, or `none` if it rereads its config",
          needed, spec.service);
  return "";
}

}  // namespace

InstanceState reportedState(const Lifecycle& state, const GenerationRecord& record) {
  if (state.on_schedule)
    return record.finishes_run ? InstanceState::kStopping : InstanceState::kReady;
  switch (state.phase) {
    case Phase::kStopped:
      return InstanceState::kStopped;
    case Phase::kPreparing:
    case Phase::kPreStart:
    case Phase::kStarting:
      return InstanceState::kStarting;
    case Phase::kReady:
    case Phase::kScheduled:
      return InstanceState::kReady;
    case Phase::kUnhealthy:
      return InstanceState::kUnhealthy;
    case Phase::kDumping:
    case Phase::kClearing:
      if (state.stop_reason == StopReason::kNone && !(record.process && record.process->ready))
        return InstanceState::kStarting;
      [[fallthrough]];
    case Phase::kStopping:
      return InstanceState::kStopping;
    case Phase::kBackoff:
      return InstanceState::kBackoff;
    case Phase::kFailed:
      break;
  }
  return InstanceState::kFailed;
}

protocol::InstanceStatus statusOf(const Lifecycle& state, const Situation& situation) {
  const protocol::GenerationSpec& spec = situation.spec;
  const GenerationRecord& record = situation.record;
  protocol::InstanceStatus status;
  status.service = spec.service;
  status.index = spec.index;
  status.generation = spec.generation;
  status.version = spec.version;
  status.release_digest = spec.release_digest;
  status.spec_digest = spec.spec_digest;
  status.ports = spec.ports;
  if (spec.container) status.bound_address = spec.container->address;
  status.stateful = spec.stateful;
  status.data_of = spec.data_of;
  status.certificates = spec.certificates;
  status.state = reportedState(state, record);
  status.since = state.since;
  status.last_exit = state.last_exit;
  status.not_limited = state.not_limited;
  status.wanted = record.up;
  status.awaits_data = state.awaits_data && state.phase == Phase::kBackoff;
  status.restarts = record.restarts;
  if (record.crashes > 0) status.crashes = {record.crashes, record.crashing_since};
  if (spec.schedule) status.job = jobStatusOf(state, situation);
  status.crash_loop = state.retries_slowly && !state.atRest();
  status.is_late = state.attempt.is_late && state.phase == Phase::kStarting;
  status.is_requested = state.start_request.has_value();
  status.finishes_run = record.finishes_run && state.on_schedule;
  if (status.finishes_run) status.note = "finishes its run";
  if (state.phase == Phase::kBackoff || status.is_late)
    status.note = redact(state.attempt.problem, situation.secrets);
  if (awaitsStartTurn(state)) status.note = fmt::format("{}; {}", kAwaitsStartTurn, status.note);
  if (state.phase == Phase::kFailed) status.note = record.failure;
  if (!record.process || state.atRest()) return status;
  status.pid = record.process->pid;
  status.status_text = record.process->status_text;
  status.start_took = record.process->start_took;
  if (record.process->pre_start) status.note = "running pre_start";
  if (status.note.empty()) status.note = record.process->postponed;
  if (state.phase == Phase::kStopping && state.attempt.saving && state.attempt.saving->hasData())
    status.note = fmt::format("has up to {} to save its data, while it works",
                              formatDuration(spec.saving_grace));
  status.network_problem = describeLostDependency(spec, *record.process);
  return status;
}

protocol::StartReply startReplyOf(const Lifecycle& state, const GenerationRecord& record,
                                  const std::vector<std::string>& secrets, SteadyTime now) {
  protocol::StartReply reply;
  reply.state = reportedState(state, record);
  reply.generation = record.generation;
  reply.pid = record.process ? record.process->pid : 0;
  reply.took = std::chrono::duration_cast<Millis>(now - state.start_request->at);
  reply.not_limited = state.not_limited;
  reply.warning = state.attempt.warning;
  reply.cut_save = state.start_request->cut_save;
  reply.health_answer = redact(state.attempt.probe_answer, secrets);
  if (reply.state == InstanceState::kReady) return reply;
  reply.problem = redact(state.attempt.problem, secrets);
  reply.port_taken = state.attempt.taken_ports;
  if (state.attempt.exited) reply.exit = state.last_exit;
  return reply;
}

}  // namespace cctl::shim
