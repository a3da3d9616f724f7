#include "ops/runs/deploy_hooks.h"

#include <algorithm>

#include "base/digest.h"
#include "model/core/output_mask.h"
#include "ops/advice/remedies.h"
#include "ops/backup/dump_wait.h"
#include "ops/plan/desired_edits.h"
#include "ops/secrets/former_keepers.h"
#include "ops/secrets/secret_values.h"
#include "ops/serving_checks/replica_set.h"
#include "ops/state/open_change.h"
#include "registry/register_snapshot.h"

namespace cctl::ops {
namespace {

struct HookEnd {
  std::string failure;  // empty: it succeeded
  Millis took{0};
};

HookEnd hookEndOf(const protocol::RunResult& result) {
  return {result.succeeded() ? "" : runEndText(result), result.took};
}

// Records a hook's result, unless another run has been recorded since this command lost the lock.
Result<void> recordHookResult(const Effects& effects, const Manifest& manifest, const HookRun& run,
                              const HookEnd& end) {
  Operation& operation = effects.operation();
  if (manifest.isTask() && run.hook == DeployHook::kPreDeploy) {
    const TaskRun task{.version = run.version,
                       .deployed = "",
                       .host = run.host.str(),
                       .started = operation.runtime().wall() - end.took,
                       .took = end.took,
                       .failure = end.failure};
    CCTL_CHECK(recordEdit(operation, effects.service(), recordTaskRun(task)));
  }
  return updateHookRecord(operation.registers, effects.service(), [&](HookRecord& record) {
    if (record.running && record.running->id == run.id) record.finish(end.failure.empty());
  });
}

Error hookResultUnknown(const ServiceName& service, const HookRun& run, const Error& cause) {
  const bool is_away = cause.code == Code::kTimeout || cause.code == Code::kNotFound;
  return {
      is_away ? Code::kUnreachable : cause.code,
      fmt::format("{0} of {1} {2} may still be running on {3}: {4}\nthe next 'clusterctl deploy' "
                  "waits for its result; if {3} is gone for good, remove it from the inventory",
                  hookName(run.hook), service, run.version, run.host,
                  withoutHost(run.host, cause.message))};
}

// Waits for the hook of an interrupted command. A hook that never started, or whose host was given
// up, counts as failed.
Result<HookEnd> awaitEarlierHook(const Effects& effects, const HookRun& run) {
  Operation& operation = effects.operation();
  const std::string what =
      fmt::format("{} of {}, which an earlier command started", hookName(run.hook), run.version);
  if (operation.inventory().findHost(run.host) == nullptr) {
    operation.events.warning(run.host.str(),
                             fmt::format("has left the inventory, so {}, counts as failed", what));
    return HookEnd{"its host has left the inventory"};
  }
  if (const auto host = operation.fleet.await(run.host); !host)
    return fail(hookResultUnknown(effects.service(), run, host.error()));
  operation.events.phase(fmt::format("waiting for {} on {}", what, run.host));
  const auto result = awaitOneOff(operation, run.host, {effects.service().str(), run.id});
  if (!result && result.error().code == Code::kNotFound) return HookEnd{"it never started"};
  if (!result) return fail(hookResultUnknown(effects.service(), run, result.error()));
  operation.events.step(run.host.str(),
                        fmt::format("{}: {}", hookName(run.hook), runEndText(*result)));
  return hookEndOf(*result);
}

// Shows a hook's output line by line, with secrets masked.
class HookOutput {
 public:
  HookOutput(EventSink& events, std::string name, const std::vector<std::string>& secrets)
      : events_(events), name_(std::move(name)), mask_(secrets) {}

  void add(std::string_view bytes) { show(mask_.feed(bytes)); }
  void finish() {
    show(mask_.finish());
    if (!line_.empty()) show("\n");
  }

 private:
  void show(const std::string& text) {
    for (const char c : text)
      if (c == '\n')
        events_.onEvent({OpEventKind::kStep, "", name_ + ": " + std::exchange(line_, {}), {}});
      else
        line_ += c;
  }

  EventSink& events_;
  const std::string name_;
  OutputMask mask_;
  std::string line_;
};

// Reports hooks that do not run because they have run before. If the version changes, that is a
// warning, because its migration may have been undone since.
void reportSkippedHooks(Operation& operation, const Planned& planned,
                        const std::vector<DeployHook>& due) {
  const ServiceHooks& hooks = planned.intent.manifest().hooks;
  const Desired& desired = planned.snapshot.desired;
  const Version& version = planned.intent.setting.version;
  const bool returns = version.str() != desired.version && version.str() != desired.rolling_to;
  for (const DeployHook hook : {DeployHook::kPreDeploy, DeployHook::kPostDeploy})
    if ((hook == DeployHook::kPreDeploy ? hooks.pre_deploy : hooks.post_deploy) &&
        std::ranges::count(due, hook) == 0)
      operation.events.onEvent(
          {returns ? OpEventKind::kWarning : OpEventKind::kStep,
           planned.intent.service().str(),
           withRemedies(
               fmt::format("{} is skipped, because it runs once for each version", hookName(hook)),
               forDueHooks(factsOf(planned.snapshot, &operation.inventory()), version)),
           {}});
}

HookResult runHook(const Effects& effects, const RunSetting& setting, const Placed& where,
                   DeployHook hook) {
  Operation& operation = effects.operation();
  const bool is_pre = hook == DeployHook::kPreDeploy;
  const ServiceHooks& hooks = setting.manifest->hooks;
  const std::string name(hookName(hook));
  CCTL_TRY(const OneOffRendering rendering,
           renderForRun(operation, setting, where, DeployHooks::kInclude));
  const HookRun run{hook, setting.version.str(), where.host, name + "-" + randomHex(8)};

  operation.reached("record " + name);
  bool is_ours = false;
  CCTL_CHECK(updateHookRecord(operation.registers, effects.service(), [&](HookRecord& record) {
    if (!record.running) record.running = run;
    is_ours = record.running->id == run.id;
  }));
  if (!is_ours)
    return fail(Code::kLocked, "{}: another command has started a hook meanwhile",
                effects.service());

  operation.reached(name);
  operation.events.phase(fmt::format("running {} on {}", name, where.host));
  HookOutput output(operation.events, name, rendering.spec.secrets);
  const auto result =
      runOneOff(operation, where.host,
                {run.id, rendering.spec, is_pre ? rendering.pre_deploy : rendering.post_deploy,
                 (is_pre ? hooks.pre_deploy : hooks.post_deploy)->timeout, true, effects.caller()},
                [&](char /*stream*/, std::string_view bytes) { output.add(bytes); });
  output.finish();
  // The shim could not start it.
  if (!result && result.error().code == Code::kFailed) {
    CCTL_CHECK(recordHookResult(effects, *setting.manifest, run, {"it could not start"}));
    return failureOf(where.instance, where.host, result.error().context(name + " failed"));
  }
  if (!result) {
    const Code code = result.error().code;
    const bool may_run =
        code == Code::kUnreachable || code == Code::kTimeout || code == Code::kCancelled;
    return fail(may_run ? hookResultUnknown(effects.service(), run, result.error())
                        : result.error().context(name));
  }

  operation.reached("record result");
  CCTL_CHECK(recordHookResult(effects, *setting.manifest, run, hookEndOf(*result)));
  if (!result->succeeded()) return runFailure(where, name, *result);
  operation.events.step(name, "done in " + humanDuration(result->took));
  return std::nullopt;
}

}  // namespace

std::vector<DeployHook> dueHooks(const ServiceHooks& hooks, const Desired& desired,
                                 const HookRecord& record, const std::string& version,
                                 bool repeat) {
  const bool is_new = repeat || isNewVersion(desired, version);
  std::vector<DeployHook> due;
  // A migration that a restore has undone is due again. That of the running version is not, because
  // it may be the reason for the restore.
  const bool is_undone = record.undone.contains(version) && version != desired.version &&
                         version != openChangeOf(desired).version.str();
  if (hooks.pre_deploy && (repeat || is_undone || (is_new && !record.isPrepared(version))))
    due.push_back(DeployHook::kPreDeploy);
  if (hooks.post_deploy && (is_new || record.post_due == version))
    due.push_back(DeployHook::kPostDeploy);
  return due;
}

HookResult runPreDeploy(const Effects& effects, const Planned& planned, bool repeat) {
  const RunSetting& setting = planned.intent.setting;
  registry::Registers& registers = effects.operation().registers;
  const std::string& version = setting.version.str();
  const std::string& service = effects.service().str();
  CCTL_TRY(auto batch, registry::RegisterSnapshot::take(
                           registers, {.keys = {"hooks/" + service, "desired/" + service}}));
  CCTL_TRY(HookRecord record, readHookRecord(batch, effects.service()));
  CCTL_TRY(Desired desired, readDesired(batch, effects.service()));
  if (record.running) {
    CCTL_TRY(const HookEnd end, awaitEarlierHook(effects, *record.running));
    CCTL_CHECK(recordHookResult(effects, *setting.manifest, *record.running, end));
    record.finish(end.failure.empty());
    CCTL_TRY(desired, readDesired(registers, effects.service()));
  }
  const std::vector<DeployHook> due =
      dueHooks(setting.manifest->hooks, desired, record, version, repeat);
  reportSkippedHooks(effects.operation(), planned, due);
  // A deploy of another version clears the recorded failure of a task.
  if (const auto& last = desired.task_run;
      last && !last->failure.empty() && last->version != version)
    CCTL_CHECK(recordEdit(effects.operation(), effects.service(), recordTaskRun(std::nullopt)));
  if (due.empty()) return std::nullopt;
  // Record now that post_deploy is due. After the rollout, the version would no longer look new.
  if (due.back() == DeployHook::kPostDeploy)
    CCTL_CHECK(updateHookRecord(registers, effects.service(),
                                [&](HookRecord& now) { now.post_due = version; }));
  if (due.front() != DeployHook::kPreDeploy) return std::nullopt;
  CCTL_CHECK(awaitDumps(effects.operation(), *setting.manifest,
                        setting.manifest->hooks.pre_deploy->timeout));
  return runHook(effects, setting,
                 hookPlace(effects.operation(), planned, planned.intent.withData().front()),
                 DeployHook::kPreDeploy);
}

Placed hookPlace(Operation& operation, const Planned& planned, const Placed& usual) {
  if (!planned.intent.stateful)
    for (const Placed& one : planned.intent.withData())
      if (!isStopped(planned.snapshot.desired, one.instance.index)) return one;
  if (!planned.intent.manifest().isReplicaSet()) return usual;
  const Members members = observeMembers(operation, planned.intent.service()).value_or(Members());
  if (std::ranges::none_of(members, &ReplicaSetMember::isHealthy)) return usual;
  const Result<ReplicaSetMember> primary = awaitPrimary(operation, planned.intent.service());
  // Do not use a primary that is leaving its host, because that host does not get the release.
  return primary && std::ranges::count(planned.intent.withData(), primary->where) > 0
             ? primary->where
             : usual;
}

HookResult runPostDeploy(const Effects& effects, const RunSetting& setting, const Placed& where) {
  if (!setting.manifest->hooks.post_deploy) return std::nullopt;
  CCTL_TRY(const HookRecord record,
           readHookRecord(effects.operation().registers, effects.service()));
  if (record.post_due != setting.version.str()) return std::nullopt;
  return runHook(effects, setting, where, DeployHook::kPostDeploy);
}

void reportUnplannedHooks(Operation& operation, const Planned& planned, const HookRecord& record,
                          bool repeat) {
  const Intent& intent = planned.intent;
  if (const auto& run = record.running)
    operation.events.warning(
        intent.service().str(),
        fmt::format("would wait for {} of {} on {}", hookName(run->hook), run->version, run->host));
  reportSkippedHooks(operation, planned,
                     dueHooks(intent.manifest().hooks, planned.snapshot.desired, record,
                              intent.setting.version.str(), repeat));
}

Result<void> removeHooksAndSecrets(const Effects& effects) {
  Operation& operation = effects.operation();
  CCTL_CHECK(removeSecrets(operation, effects.service(), effects.caller()));
  CCTL_TRY(const HookRecord record, readHookRecord(operation.registers, effects.service()));
  if (record.empty()) return {};
  return updateHookRecord(operation.registers, effects.service(),
                          [](HookRecord& now) { now = {}; });
}

}  // namespace cctl::ops
