#include "ops/plan/rollback_targets.h"

#include <algorithm>

#include "ops/advice/remedies.h"

namespace cctl::ops {
namespace {

std::string goodVersions(const Desired& desired) {
  std::vector<std::string> versions;
  for (const GoodSpec& good : desired.good)
    if (std::ranges::count(versions, good.version) == 0) versions.push_back(good.version);
  return versions.empty() ? "none" : fmt::format("{}", fmt::join(versions, ", "));
}

// A process that has something to return to.
struct ReturningProcess {
  const ProcessHistory* process;
  GoodSpec own;

  bool keepsVersion() const { return own.version == process->desired.version; }
};

// Older builds leave no marks. A change of settings then counts as later than one of the version.
const ReturningProcess& findLeading(const std::vector<ReturningProcess>& all, bool share_version) {
  std::vector<const Desired*> processes;
  processes.reserve(all.size());
  for (const ReturningProcess& one : all) processes.push_back(&one.process->desired);
  const Desired* const last = &lastChanged(processes);
  return *std::ranges::max_element(all, {}, [&](const ReturningProcess& one) {
    const Desired& desired = one.process->desired;
    const uint64_t order = changeInEffect(desired).order;
    return std::tuple(one.process->is_unfinished, order > 0 && &desired == last, order,
                      order == 0 && share_version && one.keepsVersion(), desired.good.front().at);
  });
}

bool sharesChange(const ProcessHistory& one, const ProcessHistory& leading) {
  if (one.is_unfinished) return true;
  if (changeInEffect(leading.desired).order == 0) return !leading.is_unfinished;
  const bool has_failed = leading.is_unfinished && !openChangeOf(leading.desired).changesSpec();
  return !has_failed && changeToUndo(one.desired) == changeToUndo(leading.desired);
}

}  // namespace

ChangeMark markOfRollout(std::span<const Planned> parts, const std::map<ServiceName, Desired>& all,
                         const ChangeRecord& command) {
  for (const Planned& part : parts)
    if (ChangeMark open = changeInEffect(part.snapshot.desired);
        open.order > 0 && open.isRollback() == part.intent.isRollback() &&
        std::ranges::all_of(parts,
                            [&](const Planned& one) {
                              const ChangeMark own = changeInEffect(one.snapshot.desired);
                              return own.id != open.id || own.spec == one.intent.setting.digest();
                            }) &&
        openChangeOf(part.snapshot.desired).changesSpec())
      return open;
  const Intent& first = parts.front().intent;
  const Inventory& inventory = *first.setting.inventory;
  ChangeMark mark{.id = command.id.substr(0, kChangeIdLength),
                  .by = command.identity.text(),
                  .at = command.began};
  std::vector<const Desired*> processes;
  for (const ServiceName& name : inventory.processesOf(inventory.applicationOf(first.service()))) {
    processes.push_back(&all.at(name));
    mark.order = std::max(mark.order, changeInEffect(all.at(name)).order + 1);
  }
  if (first.isRollback()) mark.undoes = changeToUndo(lastChanged(processes));
  return mark;
}

std::string changeToUndo(const Desired& desired) {
  const ChangeMark mark = changeInEffect(desired);
  return openKindOf(desired) == OpenKind::kRollback ? mark.undoes : mark.id;
}

std::optional<ChangeMark> findUndone(std::span<const Desired* const> processes,
                                     const std::string& id) {
  const Desired& newest = lastChanged(processes);
  if (openChangeOf(newest).changesSpec() || changeToUndo(newest) == id) return std::nullopt;
  for (const Desired* one : processes)
    for (const std::optional<ChangeMark>& mark : {one->changes.last, one->changes.begun})
      if (mark && mark->order >= changeInEffect(newest).order &&
          (mark->isRollback() ? mark->undoes : mark->id) == id)
        return mark;
  return std::nullopt;
}

Result<GoodSpec> chooseGood(const ProcessHistory& process, const std::optional<Version>& version) {
  const Desired& desired = process.desired;
  std::vector<GoodSpec> fitting = desired.good;
  std::erase_if(fitting, [&](const GoodSpec& good) {
    if (version) return good.version != version->str();
    if (!process.resumed.empty()) return good.spec != process.resumed;
    return !process.is_unfinished &&
           (good.spec == desired.spec_digest || process.same.contains(good.spec));
  });
  // A failed fix goes together with the spec that it was to fix.
  if (!version && process.resumed.empty() && isUnprovenFix(desired) && fitting.size() > 1)
    std::erase_if(fitting,
                  [&](const GoodSpec& good) { return good.spec == desired.changes.last->crashed; });
  if (const auto& last = desired.changes.last; last && !version && !process.is_unfinished)
    if (const auto replaced = std::ranges::find(fitting, last->replaced, &GoodSpec::spec);
        replaced != fitting.end())
      return *replaced;
  if (!fitting.empty()) return fitting.front();
  if (version)
    return fail(Error{
        Code::kNotFound,
        withRemedies(
            fmt::format("{} {} was never deployed successfully here, or is pruned (good: {})",
                        process.service, *version, goodVersions(desired)),
            {commandStep("Try it", fmt::format("deploy {} {}", process.service, *version))})});
  return fail(Code::kNotFound, "there is nothing to go back to: {} has {}", process.service,
              desired.good.empty() ? std::string("no successfully deployed version")
                                   : "no good version but " + goodVersions(desired));
}

Result<RollbackTargets> chooseRollbackTargets(const std::vector<ProcessHistory>& processes,
                                              const std::optional<Version>& version) {
  RollbackTargets targets;
  std::vector<ReturningProcess> returning;
  std::set<std::string> deployed;
  for (const ProcessHistory& one : processes) {
    const Result<GoodSpec> own = chooseGood(one, version);
    targets.push_back(own ? std::optional(*own) : std::nullopt);
    if (own) returning.push_back({&one, *own});
    if (!one.desired.version.empty()) deployed.insert(one.desired.version);
  }
  if (returning.empty()) return fail(chooseGood(processes.front(), version).error());
  if (version) return targets;
  const ReturningProcess& leading = findLeading(returning, deployed.size() == 1);
  for (size_t i = 0; i < processes.size(); ++i) {
    if (targets[i] && targets[i]->version == leading.own.version &&
        sharesChange(processes[i], *leading.process))
      continue;
    const Result<GoodSpec> good = chooseGood(processes[i], Version(leading.own.version));
    targets[i] = good ? std::optional(*good) : std::nullopt;
  }
  return targets;
}

}  // namespace cctl::ops
