#include "ops/commands/interruption.h"

#include "ops/state/lock.h"
#include "ops/state/open_change.h"

namespace cctl::ops {
namespace {

// Empty if it may be interrupted.
std::string whyNotInterruptible(const LockState& lock, const Desired& desired, bool spares_apply) {
  const ChangeRecord& holder = lock.holder;
  const std::string whose = describeLock(lock);
  if (holder.goesBack()) return "it is being rolled back already, by " + whose;
  if (!holder.bringsSpec() || holder.to.empty())
    return fmt::format("{} is no rollout; wait for it, or see 'clusterctl lock show'", whose);
  if (spares_apply && (holder.is_of_apply || !holder.isDeploy()))
    return fmt::format("{} is an apply, which only a token of the role operate may interrupt",
                       whose);
  if (desired.targets.open && desired.targets.open->moves_data)
    return fmt::format("{} moves data; wait for it, and then run 'clusterctl rollback {}'", whose,
                       lock.service);
  return "";
}

}  // namespace

// A rollout that has resumed another keeps the ID of that one.
bool RunningRollout::hasTakenEffect(const ServiceName& process, const Desired& desired) const {
  const auto holder = holders.find(process);
  return holder != holders.end() && desired.version == holder->second.to &&
         (holder->second.from != holder->second.to || id.starts_with(changeInEffect(desired).id));
}

Result<RunningRollout> findRunningRollout(Operation& operation, const DeployRequest& rollback) {
  const ServiceName& name = rollback.service;
  const auto refuse = [&](const std::string& why) {
    return fail(Code::kRefused, "{}: nothing was changed: {}", name, why);
  };
  RunningRollout running;
  bool has_earlier = false;
  for (const ServiceName& process : operation.inventory().processesOf(name)) {
    CCTL_TRY(const auto lock, readLock(operation.registers, process.str()));
    if (!lock || isLeftBehind(*lock, operation.identity)) continue;
    CCTL_TRY(const Desired desired, readDesired(operation.registers, process));
    if (const std::string why = whyNotInterruptible(*lock, desired, rollback.spares_apply);
        !why.empty())
      return refuse(why);
    running.id = lock->holder.id;
    running.holders.emplace(process, lock->holder);
    has_earlier |= !desired.good.empty();
  }
  if (running.holders.empty())
    return refuse(fmt::format(
        "no rollout is running; see 'clusterctl history {0}', and if its last change is the bad "
        "one, run 'clusterctl rollback {0}'",
        name));
  if (!has_earlier)
    return refuse(fmt::format(
        "there is no earlier version; 'clusterctl lock break {0}' ends the rollout, and "
        "'clusterctl stop {0}' stops what it has started",
        running.holders.begin()->first));
  return running;
}

Error withAdviceToInterrupt(Operation& operation, const DeployRequest& rollback, Error error) {
  if (error.code == Code::kLocked && findRunningRollout(operation, rollback))
    error.message += fmt::format("; 'clusterctl rollback {} --interrupt' ends that rollout now",
                                 rollback.service);
  return error;
}

void warnOfRunningHook(const Operation& operation, const RunningRollout& running) {
  for (const auto& [process, holder] : running.holders)
    if (const Manifest* manifest = operation.inventory().findService(process);
        manifest != nullptr && (manifest->hooks.pre_deploy || manifest->hooks.post_deploy))
      operation.warnOnce(process.str(),
                         "if a deploy hook is running, it continues, and nothing "
                         "that a hook has done is undone");
}

}  // namespace cctl::ops
