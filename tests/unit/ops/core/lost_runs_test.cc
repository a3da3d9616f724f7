// What a job's new host is told about the runs on a lost one.
#include "ops/core/lost_runs.h"

#include <doctest/doctest.h>

namespace cctl::ops {
namespace {

WallTime atHour(int hour) { return WallTime(std::chrono::hours(hour)); }

// The shard leaves its host at hour 5.
protocol::JobStatus runsAfterReport(const std::vector<protocol::JobStatus>& generations) {
  const Placed shard{{ServiceName("sum"), 1}, HostName("host3")};
  JobReports reports{{{{ServiceName("sum"), 0}, shard.host}, {{.running_since = atHour(1)}}}};
  if (!generations.empty()) reports[shard] = generations;
  return runsOnLostHost(reports, shard, atHour(5));
}

TEST_CASE("lost runs: a shard that was idle keeps its results") {
  const protocol::JobRun success{.started = atHour(1), .succeeded = true};
  const protocol::JobStatus runs = runsAfterReport({{.next_run = atHour(6), .last_run = success}});
  CHECK((runs.last_run == success));
  CHECK_FALSE(runs.missed_run);
}

TEST_CASE("lost runs: a run in progress is stopped, also that of a replaced generation") {
  const protocol::JobRun run =
      runsAfterReport({{.next_run = atHour(6)}, {.running_since = atHour(3)}})
          .last_run.value_or(protocol::JobRun());
  CHECK((run.started == atHour(3)));
  CHECK(run.was_stopped);
}

TEST_CASE("lost runs: a run that has fallen due since the report is missed") {
  CHECK((runsAfterReport({{.next_run = atHour(4)}}).missed_run == atHour(4)));
  CHECK((runsAfterReport({{.next_run = atHour(4), .missed_run = atHour(2)}}).missed_run ==
         atHour(2)));
}

TEST_CASE("lost runs: without a report, the last run is unknown") {
  CHECK(runsAfterReport({}).last_run.value_or(protocol::JobRun()).is_unknown);
}

}  // namespace
}  // namespace cctl::ops
