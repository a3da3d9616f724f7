// The checks of a ready process on a fake host. The shim's own rules decide.
#include "shim/decide/repeated_check.h"
#include "shim/discovery/view_text.h"
#include "sim/ops/fake_host.h"

namespace cctl::opsim {

bool FakeHost::checkHealth(FakeGeneration& generation, WallTime now) const {
  if (!generation.ready()) return false;
  const protocol::GenerationSpec& spec = *generation.spec;
  const Millis interval = spec.ready.interval.value_or(Millis(0));
  if (!generation.checks) generation.checks = {.next_at = generation.since + interval};
  FakeGeneration::Checks& checks = *generation.checks;
  if (const auto& after = generation.program.lapses_after;
      after && now >= generation.since + *after)
    generation.unready_pid = generation.pid;
  if (spec.ready.interval && now >= checks.next_at) {
    checks.next_at = now + interval;
    if (generation.unready_pid == generation.pid)
      checks.failing = shim::afterFailedCheck(checks.failing, "503", interval, now);
    else
      checks.failing.reset();
  }
  if (!spec.restart.memory_above || generation.leaking_pid != generation.pid) return false;
  shim::TurnSituation situation{.now = SteadyTime(now.time_since_epoch())};
  if (gets_turns && names.contains(spec.service))
    situation.endpoints = shim::parseShownEndpoints(names.at(spec.service).endpoints.text);
  if (!checks.due_restart) checks.due_restart.emplace();
  return checks.due_restart->mustRestart(spec, name, situation);
}

}  // namespace cctl::opsim
