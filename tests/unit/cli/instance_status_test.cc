#include "cli/format/instance_status.h"

#include <doctest/doctest.h>

namespace cctl::cli {
namespace {

TEST_CASE("an instance that a rollout still observes gets no advice to publish it") {
  protocol::InstanceStatus status;
  status.service = "web";
  status.version = "2";
  status.state = protocol::InstanceState::kReady;
  status.current = status.wanted = true;
  ops::Desired desired;
  desired.version = "2";
  desired.spec_digest = status.spec_digest = "spec";
  desired.placement[0] = "host1";
  const ServiceEndpoints none;
  const auto note = [&] { return instanceNote(status, HostName("host1"), {&desired, &none}); };
  CHECK(note().contains("clusterctl sync"));
  desired.version = "1";
  desired.rolling_to = "2";
  CHECK_FALSE(note().contains("clusterctl sync"));
  CHECK(note().contains("gets clients once its rollout has observed it"));
}

TEST_CASE("the note of a scheduled job has its last and next run") {
  protocol::InstanceStatus status;
  const auto note = [&] { return instanceNote(status, HostName("host1"), {}); };
  protocol::JobStatus& job = status.job.emplace();
  job.next_run = parseTime("2026-01-02T03:00:00Z").value();
  CHECK(note() == "no run has finished yet; next run at 2026-01-02T03:00:00Z");

  status.last_exit.emplace().exit_status = 3;
  job.last_run = protocol::JobRun{parseTime("2026-01-01T03:00:00.020Z").value(), Millis(5), false,
                                  "exit status 3"};
  job.running_since = job.next_run;
  CHECK(
      note() ==
      "last run at 2026-01-01T03:00:00Z FAILED: exit status 3; running since 2026-01-02T03:00:00Z");
}

TEST_CASE("a shutdown without an exit status is not an exit that nobody saw") {
  protocol::InstanceStatus status;
  status.last_exit.emplace();
  CHECK(instanceNote(status, HostName("host1"), {}) == "last an exit that nobody saw");
  status.last_exit->stopped_for = "host shutdown";
  CHECK(instanceNote(status, HostName("host1"), {}) == "last a stop, by the shim: host shutdown");
}

}  // namespace
}  // namespace cctl::cli
