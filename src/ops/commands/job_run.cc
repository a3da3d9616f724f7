#include "ops/commands/job_run.h"

#include <algorithm>

#include "base/lines.h"
#include "ops/core/probe.h"
#include "ops/core/render.h"
#include "ops/queries/inspect.h"
#include "protocol/runs.h"

namespace cctl::ops {
namespace {

constexpr size_t kMostJobLines = 1'000;
constexpr Millis kSlowestJobPoll{1'000};

struct FollowedRun {
  JobRunOutcome outcome;
  WallTime started{};
  WallTime read_until{};   // the time of the last line that was read
  size_t read_at_end = 0;  // the lines with that time
  std::vector<std::string> new_lines{};
  std::optional<Error> error{};  // its result is not known
  bool has_ended = false;
};

Result<WallTime> beginRun(Operation& operation, const Placed& where,
                          const std::vector<std::string>& arguments) {
  CCTL_TRY(HostConnection * host, operation.fleet.await(where.host));
  CCTL_TRY(const auto begun, host->shim->call<protocol::JobRunReply>(
                                 protocol::JobRunRequest{operation.ref(where.instance),
                                                         operation.caller(0), arguments},
                                 Deadline::in(kRequestTimeout), operation.cancel));
  return begun.started;
}

enum class RunState { kEnded, kGoesOn, kAbsent };

Result<RunState> askForResult(Operation& operation, const HostName& host, FollowedRun& run) {
  const InstanceId& id = run.outcome.where.instance;
  CCTL_TRY(const HostReport report,
           reportOf(operation.fleet, host, id.service.str(), operation.cancel));
  bool goes_on = false;
  for (const protocol::InstanceStatus& status : report.instances) {
    if (!status.job || status.index != id.index) continue;
    if (status.job->last_run && status.job->last_run->started >= run.started) {
      run.outcome.run = *status.job->last_run;
      return RunState::kEnded;
    }
    goes_on |= status.job->next_run || status.job->running_since ||
               (status.wanted && status.state != protocol::InstanceState::kFailed) ||
               status.state == protocol::InstanceState::kStarting ||
               status.state == protocol::InstanceState::kStopping;
  }
  return goes_on ? RunState::kGoesOn : RunState::kAbsent;
}

// A move takes the result along to the job's new host.
Result<bool> hasRunEnded(Operation& operation, FollowedRun& run) {
  const Placed& where = run.outcome.where;
  CCTL_TRY(RunState state, askForResult(operation, where.host, run));
  if (state != RunState::kAbsent) return state == RunState::kEnded;
  CCTL_TRY(const Desired desired, readDesired(operation.registers, where.instance.service));
  if (const auto now = desired.placement.find(where.instance.index);
      now != desired.placement.end() && now->second != where.host.str()) {
    const HostName host(now->second);
    operation.fleet.begin({host}, Need::kShim);
    CCTL_TRY(state, askForResult(operation, host, run));
  }
  if (state == RunState::kEnded) return true;
  return fail(Code::kFailed, "the job was stopped or removed meanwhile");
}

// A line of the log is "TIME STREAM TEXT".
Result<void> readNewOutput(Operation& operation, FollowedRun& run) {
  protocol::LogsRequest request;
  request.instance = operation.ref(run.outcome.where.instance);
  request.since = std::max(run.started, run.read_until);
  request.takes_all = request.masked = request.former = true;
  std::string text;
  CCTL_CHECK(streamLogs(operation.fleet, run.outcome.where.host, std::move(request),
                        [&](std::string_view bytes) { text += bytes; }));
  size_t known = run.read_at_end;
  for (const std::string& line : splitLines(text)) {
    const size_t space = line.find(' ');
    const WallTime time = parseTime(line.substr(0, space)).value_or(run.read_until);
    if (time == run.read_until && known > 0) {
      --known;
      continue;
    }
    if (time > run.read_until) run.read_at_end = known = 0;
    run.read_until = std::max(run.read_until, time);
    if (time == run.read_until) ++run.read_at_end;
    run.new_lines.push_back(line.substr(std::min(space + 3, line.size())));
  }
  return {};
}

void pollRun(Operation& operation, FollowedRun& run) {
  const Result<bool> has_ended = hasRunEnded(operation, run);
  if (!has_ended) run.error = has_ended.error();
  run.has_ended = has_ended.value_or(true);
  if (const Result<void> read = readNewOutput(operation, run); !read && has_ended.value_or(false))
    operation.events.warning(run.outcome.where.instance.text(), read.error().message);
}

void passOnOutput(const JobRunsRequest& request, FollowedRun& run) {
  std::vector<std::string>& kept = run.outcome.output;
  for (std::string& line : std::exchange(run.new_lines, {})) {
    if (request.on_line) request.on_line(run.outcome.where, line);
    kept.push_back(std::move(line));
  }
  if (kept.size() > kMostJobLines) kept.erase(kept.begin(), kept.end() - kMostJobLines);
}

Error withRunGoingOn(const ServiceName& service, const Error& error) {
  return {error.code,
          fmt::format("{0}: {1}; its run may go on, and 'clusterctl status {0}' shows the result",
                      service, error.message)};
}

}  // namespace

Result<std::vector<JobRunOutcome>> runJobNow(Operation& operation, const JobRunsRequest& request) {
  std::vector<FollowedRun> runs;
  for (const Placed& where : request.shards) {
    operation.events.phase(fmt::format("running {} on {}", where.instance, where.host));
    runs.push_back({{where}});
  }
  const auto for_open_runs = [&](const auto& work) {
    operation.runtime().forEach(runs.size(), operation.fleet.forks(), [&](size_t i) {
      if (!runs[i].has_ended) work(runs[i]);
    });
  };
  for_open_runs([&](FollowedRun& run) {
    const Result<WallTime> started = beginRun(operation, run.outcome.where, request.arguments);
    run.started = started.value_or(WallTime());
    if (!started) run.error = started.error();
    run.has_ended = !started;
  });
  const auto have_all_ended = [&] { return std::ranges::all_of(runs, &FollowedRun::has_ended); };
  if (!runs.empty() && have_all_ended()) return fail(*runs.front().error);
  for (Millis pause{20}; !have_all_ended(); pause = std::min(2 * pause, kSlowestJobPoll)) {
    if (const auto slept = operation.runtime().sleep(pause, operation.cancel); !slept)
      return fail(withRunGoingOn(request.shards.front().instance.service, slept.error()));
    for_open_runs([&](FollowedRun& run) { pollRun(operation, run); });
    for (FollowedRun& run : runs) passOnOutput(request, run);
  }
  std::vector<JobRunOutcome> outcomes;
  for (FollowedRun& run : runs) {
    if (run.error && (runs.size() == 1 || run.error->code == Code::kCancelled))
      return fail(withRunGoingOn(run.outcome.where.instance.service, *run.error));
    if (run.error) run.outcome.run.result = run.error->message;
    outcomes.push_back(std::move(run.outcome));
  }
  return outcomes;
}

}  // namespace cctl::ops
