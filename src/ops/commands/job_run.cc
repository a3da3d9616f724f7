#include "ops/commands/job_run.h"

#include "base/lines.h"
#include "ops/core/probe.h"
#include "ops/core/render.h"
#include "ops/queries/inspect.h"
#include "protocol/runs.h"

namespace cctl::ops {
namespace {

constexpr int kMostJobLines = 1'000;
constexpr Millis kSlowestJobPoll{1'000};

Result<protocol::JobRun> awaitJobResult(Operation& operation, const Placed& where,
                                        WallTime started) {
  for (Millis pause{20};; pause = std::min(2 * pause, kSlowestJobPoll)) {
    CCTL_CHECK(operation.runtime().sleep(pause, operation.cancel));
    CCTL_TRY(const HostReport report,
             reportOf(operation.fleet, where.host, where.instance.service.str(), operation.cancel));
    bool is_scheduled = false;
    for (const protocol::InstanceStatus& status : report.instances) {
      if (!status.job || status.index != where.instance.index) continue;
      if (status.job->last_run && status.job->last_run->started >= started)
        return *status.job->last_run;
      is_scheduled |= status.job->next_run || status.job->running_since ||
                      (status.wanted && status.state != protocol::InstanceState::kFailed);
    }
    if (!is_scheduled) return fail(Code::kFailed, "the job was stopped or removed meanwhile");
  }
}

// A line of the log is "TIME STREAM TEXT".
Result<std::vector<std::string>> outputSince(Operation& operation, const Placed& where,
                                             WallTime since) {
  protocol::LogsRequest request;
  request.instance = operation.ref(where.instance);
  request.lines = kMostJobLines;
  request.since = since;
  request.masked = true;
  std::string text;
  CCTL_CHECK(streamLogs(operation.fleet, where.host, std::move(request),
                        [&](std::string_view bytes) { text += bytes; }));
  std::vector<std::string> lines = splitLines(text);
  for (std::string& line : lines) line.erase(0, line.find(' ') + 3);
  return lines;
}

}  // namespace

Result<JobRunOutcome> runJobNow(Operation& operation, const Placed& where) {
  CCTL_TRY(HostConnection * host, operation.fleet.await(where.host));
  operation.events.phase(fmt::format("running {} on {}", where.instance, where.host));
  CCTL_TRY(const auto begun,
           host->shim->call<protocol::JobRunReply>(
               protocol::JobRunRequest{operation.ref(where.instance), operation.caller(0)},
               Deadline::in(kRequestTimeout), operation.cancel));
  const auto run = awaitJobResult(operation, where, begun.started);
  if (!run)
    return fail(run.error().code,
                "{0}: {1}; its run may go on, and 'clusterctl status {0}' shows the result",
                where.instance.service, run.error().message);
  const auto output = outputSince(operation, where, begun.started);
  if (!output) operation.events.warning(where.instance.text(), output.error().message);
  return JobRunOutcome{where, *run, output.value_or(std::vector<std::string>())};
}

}  // namespace cctl::ops
