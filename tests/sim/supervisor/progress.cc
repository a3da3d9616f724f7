#include "sim/supervisor/progress.h"

#include <algorithm>

#include "sim/supervisor/machine.h"

namespace cctl::shim::sim {
namespace {

using protocol::InstanceRef;
using protocol::RestartWhen;

const InstanceRecord* recordOf(const Disk& disk, const InstanceRef& ref) {
  const auto found = std::ranges::find(disk.written.instances, ref, &InstanceRecord::ref);
  return found == disk.written.instances.end() ? nullptr : &*found;
}

bool isReplacedWhenHung(const protocol::GenerationSpec& spec) {
  return spec.live && spec.restart.when != RestartWhen::kNever;
}

}  // namespace

std::function<void(int)> Progress::onStartRequested(const InstanceRef& ref) {
  instances_[ref].desired = 0;
  return [this, ref, request = ++instances_[ref].requests](int generation) {
    if (instances_[ref].requests == request) instances_[ref].desired = generation;
  };
}

void Progress::onStopRequested(const GenerationId& id) {
  Instance& instance = instances_[id.ref];
  if (id.generation != 0 && instance.desired != 0 && id.generation != instance.desired) return;
  instance = {.requests = instance.requests + 1};
}

bool Progress::runs(const InstanceRef& ref, WallTime since) const {
  return std::ranges::any_of(machine_.processes, [&](const auto& entry) {
    const Process& process = entry.second;
    const bool is_program = process.role == Role::kProgram || process.became_main;
    if (!is_program || !process.runsService() || process.id.ref != ref) return false;
    const protocol::GenerationSpec& spec = machine_.disk.specs.at(process.id);
    if (spec.schedule) return process.started >= since;
    // One that is about to end or hang proves nothing: the supervisor has yet to deal with that.
    return process.started >= since ||
           (process.ends_at == kNever && (process.hangs_at == kNever || !isReplacedWhenHung(spec)));
  });
}

bool Progress::mayRest(const GenerationId& id) const {
  const InstanceRecord* instance = recordOf(machine_.disk, id.ref);
  if (!instance || !machine_.disk.specs.contains(id)) return false;
  const protocol::GenerationSpec& spec = machine_.disk.specs.at(id);
  if (!spec.data_of.empty() && machine_.disk.handover_marks.contains(spec.dataOwner())) return true;
  const auto record =
      std::ranges::find(instance->generations, id.generation, &GenerationRecord::generation);
  if (spec.schedule || record == instance->generations.end()) return false;
  // A member that has been ready may take any time to recover.
  if (record->up)
    return !spec.primary_probe.empty() && record->was_ready && record->process &&
           !record->process->ready;
  if (record->failure.empty())
    return spec.restart.when != RestartWhen::kAlways && ended_cleanly_.contains(id);
  // An altered release needs an operator, so the default of endless retries does not cover it.
  const bool has_limit = !spec.restart.retries_slowly || record->failure.ends_with("last: altered");
  return spec.restart.when == RestartWhen::kNever ||
         (record->failure.starts_with("crash loop") && has_limit &&
          attempts_.at(id) > spec.restart.limit_count);
}

std::optional<Violation> Progress::findStalled(WallTime since) {
  std::optional<Violation> stalled;
  for (auto& [ref, instance] : instances_) {
    if (instance.desired == 0) continue;
    // An earlier start that took longer has made its own generation the one that a boot resumes.
    const InstanceRecord* record = recordOf(machine_.disk, ref);
    if (runs(ref, since) || mayRest({ref, instance.desired}) ||
        (record && mayRest({ref, record->current})))
      instance.desired = 0;
    else if (!stalled)
      stalled = {Invariant::kProgress,
                 fmt::format("{} does not run, and has no permitted reason", ref.service)};
  }
  return stalled;
}

}  // namespace cctl::shim::sim
