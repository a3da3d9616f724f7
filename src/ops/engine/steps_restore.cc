// The step that restores a snapshot, and the one that undoes it.
#include "model/config/database_commands.h"
#include "ops/backup/backups.h"
#include "ops/backup/restore_plan.h"
#include "ops/core/probe.h"
#include "ops/data/data_copy.h"
#include "ops/engine/steps.h"

namespace cctl::ops {
namespace {

Result<int> prepareForRestore(const Execution& run, const Placed& where,
                              const RestoreSource& source) {
  const Manifest manifest = manifestForLoad(*run.setting.inventory, run.manifest());
  RunSetting setting = run.setting;
  setting.manifest = &manifest;
  CCTL_TRY(const auto endpoints, endpointsFor(run.operation.registers, manifest));
  CCTL_TRY(const auto allocated, run.effects.allocate(where, manifest, {}));
  CCTL_TRY(auto spec, renderFor(Execution(run, run.operation, setting), where, allocated.generation,
                                allocated.ports, endpoints));
  if (!spec.backup) return fail(Code::kStalePlan, "it was deployed without `backup` meanwhile");
  spec.backup->only_restores = true;
  if (spec.backup->is_built_in && source.repository)
    spec.backup->load.emplace_back(kLoadOfOtherService);
  CCTL_CHECK(run.effects.prepare(where.host, std::move(spec)));
  return allocated.generation;
}

Result<void> restoreOne(const Execution& run, const Placed& where, const RestoreSource& source) {
  Operation& operation = run.operation;
  const std::string name = where.instance.text();
  CCTL_TRY(const int generation, prepareForRestore(run, where, source));
  CCTL_TRY(const protocol::RestoreReply reply,
           restoreOnHost(operation, where,
                         {.instance = operation.ref(where.instance),
                          .generation = generation,
                          .snapshot = source.snapshot,
                          .epoch = source.epoch,
                          .caller = run.effects.caller(),
                          .source = source.repository}));
  operation.events.step(
      name, fmt::format("snapshot {} is in place on {}", source.snapshot.shortId(), where.host));
  for (const std::string& path : reply.set_aside)
    operation.events.step(name, "the previous data is in " + path);
  if (reply.killed)
    operation.events.warning(name,
                             "ignored its stop signal after the load and was killed, so it may "
                             "have lost data that it had not yet saved");
  return {};
}

Result<void> revertOne(const Execution& run, const Placed& where, bool removes) {
  const protocol::RevertRestoreRequest request{run.operation.ref(where.instance),
                                               run.effects.caller()};
  CCTL_CHECK(atHost<protocol::Empty>(run.operation.fleet, where.host, [&](HostConnection& host) {
    return host.shim->call<protocol::Empty>(request, Deadline::in(kCopySilence), nullptr, {},
                                            kCopySilence);
  }));
  if (removes) CCTL_CHECK(run.effects.remove(where));
  return {};
}

}  // namespace

StepResult perform(const Execution& run, const RestoreDataStep& step,
                   const Progress& /*progress*/) {
  for (const Move& move : step.items)
    if (const Result<void> restored = restoreOne(run, {move.id, move.to}, step.source); !restored)
      return {.error = restored.error().context(fmt::format("cannot restore {}", move.id))};
  return {};
}

StepResult perform(const Execution& run, const RevertDataStep& step, const Progress& /*progress*/) {
  return {.error = joinErrors(doForEach(run.operation.fleet, step.items, [&](const Move& move) {
            return revertOne(run, {move.id, move.to}, step.removed.contains(move.id));
          }))};
}

}  // namespace cctl::ops
