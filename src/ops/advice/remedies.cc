#include "ops/advice/remedies.h"

#include <algorithm>
#include <cctype>
#include <ranges>
#include <utility>

#include "model/config/master_service.h"
#include "model/config/spec.h"
#include "ops/core/lost_instances.h"
#include "ops/state/operator_state.h"
#include "ops/state/release_order.h"

namespace cctl::ops {
namespace {

using StepParameters = std::map<std::string, std::string>;

bool isOfMasters(const ServiceFacts& facts) {
  return facts.inventory != nullptr ? isMasterService(*facts.inventory, facts.service)
                                    : facts.service.str() == kMasterService;
}

NextStep remedyBySsh(const ServiceFacts& facts, Aim aim, std::string label,
                     const std::string& arguments) {
  return commandStep(std::move(label), arguments + (facts.lacks_host ? " --skip-unreachable" : ""),
                     aim);
}

// A remedy that the API offers too. One that changes the version names the application, because its
// processes change together.
NextStep remedyByApi(const ServiceFacts& facts, Aim aim, std::string label,
                     const std::string& action, StepParameters parameters = {},
                     std::optional<int> index = {}) {
  if (facts.lacks_host) parameters["skip_unreachable"] = "true";
  const bool changes_spec = parameters.contains("version") || parameters.contains("change");
  NextStep step = serviceStep(std::move(label), action,
                              {changes_spec ? facts.application() : facts.service, index},
                              std::move(parameters));
  step.aim = aim;
  return step;
}

NextStep givingUp(NextStep step, std::string_view loss) {
  step.aim = Aim::kGiveUpData;
  step.loss = loss;
  return step;
}

NextStep restoreRemedy(const ServiceFacts& facts, int index, std::string label) {
  return givingUp(remedyBySsh(facts, Aim::kGiveUpData, std::move(label),
                              fmt::format("data restore {}/{} --if-lost", facts.service, index)),
                  "what it has stored since its last backup is lost");
}

NextStep withoutDataRemedy(const ServiceFacts& facts, int index, std::string label) {
  return remedyBySsh(facts, Aim::kGiveUpData, std::move(label),
                     fmt::format("start {}/{} --without-data", facts.service, index));
}

bool isOfReplicaSet(const ServiceFacts& facts) {
  return facts.manifest != nullptr && facts.manifest->isReplicaSet();
}

// A precondition for replacing a member. Without a primary, the lost member may have had the only
// current data.
constexpr char kWhilePrimaryExists[] = "check that another instance is the primary";

NextStep rejoinRemedy(const ServiceFacts& facts, int index) {
  NextStep step = withoutDataRemedy(facts, index, "Copy the data from the primary");
  step.do_first = kWhilePrimaryExists;
  return step;
}

// Whether the advice may be a restore. A member of a replica set is replaced instead.
bool isBackedUp(const ServiceFacts& facts) {
  return facts.manifest != nullptr && facts.manifest->backup && !isOfReplicaSet(facts);
}

const Desired& lastChangedOf(const ServiceFacts& facts) {
  std::vector<const Desired*> all = facts.siblings;
  all.push_back(&facts.desired);
  return lastChanged(all);
}

// Advises the deploy that finishes an open rollout. It would use its reader's manifest, which may
// differ from that of the rollout.
NextStep finishDeploy(const ServiceFacts& facts, const OpenChange& open) {
  StepParameters parameters{{"version", open.version.str()}};
  if (open.kind != OpenKind::kCanary && changeInEffect(facts.desired).ends_at_canary)
    parameters["canary_only"] = "true";
  NextStep step = remedyByApi(facts, Aim::kFinish, "Finish", "deploy", std::move(parameters));
  const Manifest* own =
      facts.inventory != nullptr ? facts.inventory->findService(facts.service) : nullptr;
  if (own != nullptr && !open.spec.empty() &&
      !isSpecOf(*facts.inventory, *own, open.version, open.spec)) {
    step.do_first = "check out the manifest that this rollout has used";
    step.path.clear();
  }
  return step;
}

// The first rollout of an application has succeeded once one of its processes is recorded.
bool isPartlyRecorded(const ServiceFacts& facts, const OpenChange& open) {
  return open.record && !open.record->application.empty() &&
         std::ranges::any_of(facts.siblings, [&](const Desired* one) {
           return one->version == open.version.str() && !isOpen(*one);
         });
}

Remedies undoDeploy(const ServiceFacts& facts) {
  if (facts.desired.version.empty())
    return {remedyBySsh(facts, Aim::kUndo, "Remove the service", "retire " + facts.service.str())};
  if (!facts.desired.good.empty()) return forBadChange(facts);
  return {
      remedyByApi(facts, Aim::kUndo, "Go back", "deploy", {{"version", facts.desired.version}})};
}

// Advises how to end an interrupted move. For a restore, that is `sync`, because repeating it would
// need its snapshot and its source.
Remedies forOpenMove(const ServiceFacts& facts, const OpenChange& open) {
  const auto& [index, host] = *open.moves.begin();
  if (open.restores || isPlacedOn(facts.desired, index, host))
    return {commandStep("Recover", "sync"),
            commandStep("See the command", "history " + facts.service.str(), Aim::kInspect)};
  if (facts.drained.contains(host))
    return {commandStep("Reopen its host", "undrain " + host.str())};
  return {remedyByApi(facts, Aim::kFinish, "Finish", "migrate", {{"to", host.str()}}, index)};
}

std::string purposeOf(const NextStep& step) {
  std::string label = step.label;
  label[0] = static_cast<char>(std::tolower(static_cast<unsigned char>(label[0])));
  const bool names_change = step.aim == Aim::kUndo && step.parameters.contains("change");
  return fmt::format("to {}{}", label, names_change ? " the last change" : "");
}

// What the reader must do or have before running the command. Empty if nothing.
std::string conditionsOf(const NextStep& step) {
  return (step.needs.empty() ? "" : fmt::format("ask someone with {} to ", step.needs)) +
         (step.do_first.empty() ? "" : step.do_first + ", then ");
}

}  // namespace

ServiceName ServiceFacts::application() const {
  if (inventory != nullptr) return inventory->applicationOf(service);
  const std::optional<OpenRollout> open = openChangeOf(desired).record;
  const std::string name =
      open && !open->application.empty() ? open->application : desired.application.value_or("");
  return name.empty() ? service : ServiceName(name);
}

bool needsOpenVersion(const Desired& desired, const std::set<Version>& serving) {
  return serving.contains(openChangeOf(desired).version) &&
         !serving.contains(Version(desired.version));
}

ServiceFacts factsOf(const Snapshot& snapshot, const Inventory* inventory) {
  std::set<Version> published;
  for (const Endpoint& one : snapshot.published)
    if (one.state == EndpointState::kReady) published.insert(one.version);
  return {.service = snapshot.service,
          .desired = snapshot.desired,
          .inventory = inventory,
          .drained = snapshot.drained,
          .lacks_host = std::ranges::any_of(snapshot.desired.placement,
                                            [&](const auto& one) {
                                              const HostName host(one.second);
                                              return !snapshot.hosts.contains(host) &&
                                                     !snapshot.unasked.contains(host);
                                            }),
          .needs_open_version = needsOpenVersion(snapshot.desired, published)};
}

std::string openChangeText(const Desired& desired) {
  const OpenChange open = openChangeOf(desired);
  switch (open.moves.empty() ? open.kind : OpenKind::kMove) {
    case OpenKind::kNone:
      break;
    case OpenKind::kMove:
      return fmt::format("an interrupted {} is still incomplete",
                         open.restores ? "restore" : "move");
    case OpenKind::kFirstDeploy:
      return fmt::format("its first rollout, of {}, is incomplete", desired.unfinished());
    case OpenKind::kDeploy:
      return fmt::format("the rollout of {} is incomplete", desired.unfinished());
    case OpenKind::kRollback:
      return fmt::format("the rollback to {} is incomplete", desired.unfinished());
    case OpenKind::kCanary:
      return fmt::format("the canary of {} is waiting", desired.unfinished());
  }
  return "";
}

Remedies forOpenChange(const ServiceFacts& facts) {
  const OpenChange open = openChangeOf(facts.desired);
  if (open.kind != OpenKind::kNone && isOfMasters(facts))
    return {remedyBySsh(facts, Aim::kFinish, "Finish", "serve --install")};
  Remedies steps;
  switch (open.moves.empty() ? open.kind : OpenKind::kMove) {
    case OpenKind::kNone:
      break;
    case OpenKind::kMove:
      return forOpenMove(facts, open);
    case OpenKind::kRollback:
      return forBadChange(facts);
    case OpenKind::kDeploy:
      steps = undoDeploy(facts);
      steps.insert(facts.needs_open_version ? steps.begin() : steps.end(),
                   finishDeploy(facts, open));
      break;
    case OpenKind::kFirstDeploy:
    case OpenKind::kCanary:
      steps = {finishDeploy(facts, open)};
      if (open.kind == OpenKind::kCanary || !isPartlyRecorded(facts, open))
        steps.append_range(undoDeploy(facts));
      break;
  }
  return steps;
}

Remedies forBlockedEdit(Remedies of_open_change) {
  for (NextStep& step : of_open_change)
    if (!std::exchange(step.do_first, "").empty()) step.label += " with those changes";
  return of_open_change;
}

Remedies forBadChange(const ServiceFacts& facts) {
  const Desired& changed = lastChangedOf(facts);
  const OpenChange open = openChangeOf(changed);
  const ChangeMark mark = changeInEffect(changed);
  if (open.kind == OpenKind::kRollback)
    return {remedyByApi(facts, Aim::kFinish, "Finish", "rollback", {{"change", mark.undoes}})};
  const bool has_target = std::ranges::any_of(changed.good, [&](const GoodSpec& one) {
    return open.changesSpec() || one.spec != changed.spec_digest;
  });
  const std::optional<ChangeMark>& begun = changed.changes.begun;
  const bool was_rolled_back =
      !open.changesSpec() &&
      (mark.isRollback() || (begun && begun->isRollback() && begun->undoes != mark.id));
  // Do not advise undoing a change by an older build, because it may have been a rollback itself.
  const bool is_suspect =
      open.changesSpec() || (mark.order > 0 && changeInEffect(facts.desired).id == mark.id &&
                             !facts.desired.changes.has_newer_values);
  if (!has_target || !is_suspect || was_rolled_back || isOfMasters(facts)) return {};
  return {remedyByApi(facts, Aim::kUndo, "Roll back", "rollback", {{"change", mark.id}})};
}

NextStep finishRollbackRemedy(const ServiceFacts& facts) {
  return remedyByApi(facts, Aim::kFinish, "Finish", "rollback",
                     {{"change", changeInEffect(facts.desired).undoes}});
}

Remedies forFinishedRollback(const ServiceFacts& facts) {
  const Desired& desired = facts.desired;
  const ChangeMark last = changeInEffect(desired);
  const auto left = last.isRollback()
                        ? std::ranges::find(desired.good, last.replaced, &GoodSpec::spec)
                        : desired.good.end();
  Remedies steps;
  if (left != desired.good.end())
    steps.push_back(left->version != desired.version
                        ? remedyByApi(facts, Aim::kRepair, "Go forward again", "rollback",
                                      {{"version", left->version}})
                        : remedyByApi(facts, Aim::kRepair, "Go forward again", "rollback",
                                      {{"change", last.id}}));
  // A rollback puts its target first in `good`, so only version numbers show what came before it.
  Desired running;
  running.version = desired.version;
  const auto older = std::ranges::find_if(desired.good, [&](const GoodSpec& one) {
    return isOlderRelease(one.version, std::nullopt, running, {}) &&
           (left == desired.good.end() || one.version != left->version);
  });
  if (older != desired.good.end())
    steps.push_back(remedyByApi(facts, Aim::kUndo, "Go back further", "rollback",
                                {{"version", older->version}}));
  if (steps.size() < 2)
    steps.push_back(
        commandStep("See its versions", "history " + facts.application().str(), Aim::kInspect));
  return steps;
}

Remedies forOutdatedInstance(const ServiceFacts& facts, int index) {
  Remedies steps = {commandStep("Update it", "apply " + facts.service.str())};
  if (isPartlyRolledBack(facts.desired)) {
    steps.front().do_first = "revert the manifest";
    steps.insert(steps.begin(), finishRollbackRemedy(facts));
  }
  const auto& targets = facts.desired.targets;
  if (targets.failed.contains(index) && targets.behind.size() < facts.desired.placement.size())
    steps.push_back(stopRemedy(facts, index, "Take it out until its host is repaired"));
  return steps;
}

Remedies forBadRollbackTarget(const ServiceFacts& facts, const Version& target) {
  const std::vector<GoodSpec>& good = facts.desired.good;
  const auto older =
      std::find_if(std::ranges::find(good, target.str(), &GoodSpec::version), good.end(),
                   [&](const GoodSpec& one) {
                     return one.version != target.str() && one.version != facts.desired.version;
                   });
  if (older == good.end()) return {};
  return {
      remedyByApi(facts, Aim::kUndo, "Go back further", "rollback", {{"version", older->version}})};
}

NextStep stopRemedy(const ServiceFacts& facts, int index, std::string label) {
  return serviceStep(std::move(label), "stop", {facts.service, index});
}

Remedies forBadSpareHost(const HostName& host) {
  return {commandStep(fmt::format("Keep all instances off {}", host), "drain " + host.str())};
}

std::string adviceOnShortfall(const ServiceName& service) {
  return fmt::format("see 'clusterctl status {}', or accept that with --allow-degraded", service);
}

Remedies forFailure(const ServiceFacts& facts, std::optional<int> index) {
  const std::string target = Target{facts.service, index}.text();
  if (facts.lacks_quorum)
    return {stepOf(Remedy::kReadLogs, target),
            remedyBySsh(facts, Aim::kRepair, "Restart",
                        fmt::format("restart {} --without-quorum", target))};
  // The instance runs although it was stopped, because its host has missed the stop. `restart`
  // would skip it, so advise `stop` again.
  if (index && isStopped(facts.desired, *index))
    return {stepOf(Remedy::kReadLogs, target),
            remedyByApi(facts, Aim::kRepair, "Finish the stop", "stop", {}, index)};
  Remedies steps = {stepOf(Remedy::kReadLogs, target),
                    remedyByApi(facts, Aim::kRepair, "Restart", "restart", {}, index)};
  steps.append_range(forBadChange(facts));
  return steps;
}

Remedies forCommonFailure(const ServiceFacts& facts, std::optional<int> index) {
  Remedies steps = forFailure(facts, index);
  std::stable_partition(steps.begin(), steps.end(),
                        [](const NextStep& one) { return one.aim != Aim::kRepair; });
  return steps;
}

Remedies forFailureOnHost(const ServiceFacts& facts, int index, const HostName& host,
                          bool can_move) {
  Remedies steps = forFailure(facts, index);
  if (facts.lacks_quorum || isStopped(facts.desired, index)) return steps;
  const auto add = [&](NextStep step) {
    steps.insert(std::ranges::find(steps, Aim::kUndo, &NextStep::aim), std::move(step));
  };
  if (can_move)
    add(remedyByApi(facts, Aim::kRepair, "Try another host", "migrate", {{"from", host.str()}},
                    index));
  add(stopRemedy(facts, index, fmt::format("Take it out until {} is repaired", host)));
  return steps;
}

Remedies forSharedLapse(const ServiceFacts& facts, int index) {
  Remedies steps = forCommonFailure(facts, index);
  if (!isStopped(facts.desired, index))
    steps.back().do_first = "rule out a cause that all instances share, such as their database";
  return steps;
}

// The advice for a guest only points to its owner, because a guest follows whatever is done there.
static Remedies forOwnerOfData(const ServiceFacts& facts) {
  return {
      commandStep("See the owner of its data", "status " + facts.desired.data_of, Aim::kInspect)};
}

Remedies forLostHost(const ServiceFacts& facts, const HostName& host) {
  if (!facts.desired.data_of.empty()) return forOwnerOfData(facts);
  const ServiceName& name = facts.service;
  const bool is_pinned = facts.manifest != nullptr && !facts.manifest->place.count;
  const bool has_data = facts.manifest != nullptr && facts.manifest->stateful;
  const std::string label =
      isOfReplicaSet(facts)
          ? fmt::format("Replace the member of {}", name)
          : fmt::format("Move {} off {}{}", name, host, has_data ? " without its data" : "");
  Remedies steps;
  if (isOfMasters(facts)) {
    steps = {remedyBySsh(facts, Aim::kRepair, "Replace this master", "serve --install")};
    steps.front().do_first = "change serve.hosts";
    return steps;
  }
  if (isBackedUp(facts)) {
    for (const Placed& one : findLostInstances(name, facts.desired, {host}))
      steps.push_back(restoreRemedy(facts, one.instance.index,
                                    fmt::format("Restore {} on another host", one.instance)));
  } else if (is_pinned) {
    steps = {remedyBySsh(facts, Aim::kRepair, label, "apply " + name.str())};
    if (has_data) steps.front().command += " --without-data";
  } else {
    StepParameters parameters{{"from", host.str()}};
    if (has_data) parameters["without_data"] = "true";
    if (facts.manifest != nullptr && facts.manifest->isJob()) parameters["allow_degraded"] = "true";
    steps = {remedyByApi(facts, Aim::kRepair, label, "migrate", std::move(parameters))};
  }
  for (NextStep& step : steps) {
    if (has_data && step.loss.empty())
      step = givingUp(step, isOfReplicaSet(facts) ? "" : kWhatIsLost);
    if (is_pinned)
      step.do_first = fmt::format("replace {} in {}", host,
                                  name.str() == kIngressService  ? "`ingress.hosts`"
                                  : name.str() == kConsulService ? "`consul.hosts`"
                                                                 : "the `place` of " + name.str());
    if (isOfReplicaSet(facts))
      step.do_first = kWhilePrimaryExists + (is_pinned ? ", " + step.do_first : "");
  }
  return steps;
}

NextStep restoreOnto(const InstanceId& lost, const HostName& host) {
  return commandStep("Restore it", fmt::format("data restore {} --to {} --if-lost", lost, host),
                     Aim::kGiveUpData);
}

// For an instance that its host lacks. `apply` cannot be the advice if its data is gone.
Remedies forMissingInstance(const ServiceFacts& facts, int index) {
  Remedies steps = {
      remedyBySsh(facts, Aim::kRepair, "Start it",
                  isOfMasters(facts) ? "serve --install" : "apply " + facts.service.str())};
  if (isBackedUp(facts)) steps.push_back(restoreRemedy(facts, index, "Restore data that is gone"));
  if (isOfReplicaSet(facts)) steps.push_back(rejoinRemedy(facts, index));
  return steps;
}

Remedies forAbsentData(const ServiceFacts& facts, int index) {
  if (!facts.desired.data_of.empty()) return forOwnerOfData(facts);
  if (isOfReplicaSet(facts))
    return {commandStep("See its members", "status " + facts.service.str(), Aim::kInspect),
            rejoinRemedy(facts, index)};
  NextStep from_archive =
      commandStep("Import an archive", fmt::format("data import {}/{}", facts.service, index),
                  Aim::kGiveUpData);
  from_archive.do_first = "check that its data is still absent";
  return {commandStep("See its copies", "data list " + facts.service.str(), Aim::kInspect),
          isBackedUp(facts) ? restoreRemedy(facts, index, "Restore it") : from_archive,
          withoutDataRemedy(facts, index, "Give that data up")};
}

Remedies forEmptyReplicaSet(const ServiceFacts& facts) {
  return {remedyBySsh(facts, Aim::kRepair, "Restore it",
                      fmt::format("data restore {} --if-lost", facts.service)),
          remedyBySsh(facts, Aim::kGiveUpData, "Publish it empty",
                      fmt::format("start {} --without-data", facts.service))};
}

Remedies forAbsentDisk(const ServiceFacts& facts, int index) {
  return {remedyByApi(facts, Aim::kRepair, "Restart", "restart", {}, index),
          withoutDataRemedy(facts, index, "Give that disk up")};
}

Remedies forBrokenNetwork(const InstanceId& instance) {
  return {stepOf(Remedy::kReadLogs, instance.text()),
          serviceStep("Restart", "restart", {instance.service, instance.index})};
}

Remedies forCrowding(const InstanceId& instance, const HostName& free_host) {
  return {serviceStep("Spread them", "migrate", {instance.service, instance.index},
                      {{"to", free_host.str()}})};
}

Remedies forImbalance() {
  NextStep step = commandStep("Even out the hosts", "rebalance");
  step.path = "cluster/rebalance";
  return {step};
}

Remedies forLackOfRoom() {
  NextStep step = commandStep("Even out the hosts", "rebalance");
  step.do_first = "add a host, or lower a reservation";
  return {step};
}

Remedies forStoppedRun(const InstanceId& shard) {
  return {commandStep("Run it again", fmt::format("start {} --now", shard))};
}

Remedies forLayerDatabase(const ServiceFacts& facts, std::string lines) {
  const std::string apply = "apply " + facts.application().str();
  Remedies steps = {remedyBySsh(facts, Aim::kRepair, "Keep it", apply),
                    remedyBySsh(facts, Aim::kGiveUpData, "Accept its loss", apply)};
  steps.front().do_first = std::move(lines);
  // `stateful: false` would also give up the service's other storage.
  const bool has_storage =
      facts.manifest == nullptr || facts.manifest->stateful ||
      (facts.manifest->container && !facts.manifest->container->mounts.empty());
  steps.back().do_first = has_storage
                              ? "point the program at /tmp for it, or list its directory in `tmpfs`"
                              : "set `stateful: false`";
  return steps;
}

Remedies forDueHooks(const ServiceFacts& facts, const Version& version) {
  const OpenChange open = openChangeOf(facts.desired);
  const bool waits = version.empty() && open.kind == OpenKind::kCanary;
  const std::string running = waits ? open.version.str() : facts.desired.version;
  StepParameters parameters{{"version", version.empty() ? running : version.str()},
                            {"run_hooks", "true"}};
  if (waits) parameters["canary_only"] = "true";
  return {remedyByApi(facts, Aim::kRepair, "Repeat the hooks", "deploy", std::move(parameters))};
}

NextStep serviceStep(std::string label, const std::string& action, const Target& target,
                     StepParameters parameters) {
  NextStep step = commandStep(std::move(label), fmt::format("{} {}", action, target));
  if (parameters.contains("version")) step.command += " " + parameters.at("version");
  for (const bool flags : {false, true})
    for (const auto& [name, value] : parameters) {
      if (name == "version" || flags != (value == "true")) continue;
      std::string option = " --" + name;
      std::ranges::replace(option, '_', '-');
      step.command += flags ? option : fmt::format("{} {}", option, value);
    }
  step.path = fmt::format("services/{}/{}", target.service, action);
  step.parameters = std::move(parameters);
  if (target.index) step.parameters["index"] = std::to_string(*target.index);
  return step;
}

std::string retiredInPart(const ServiceName& service, const Desired& desired) {
  if (!desired.isRetired()) return {};
  return fmt::format(
      "retired in part; 'clusterctl retire {0}' removes the remaining instances, 'clusterctl "
      "deploy {0} {1}' brings the service back",
      service, desired.version);
}

std::string remediesText(const Remedies& remedies) {
  std::string text;
  const auto share_suspicion = [](const NextStep& one, const NextStep& next) {
    return !one.only_if.empty() && one.only_if == next.only_if && one.loss == next.loss &&
           conditionsOf(one) == conditionsOf(next);
  };
  for (const auto steps : remedies | std::views::chunk_by(share_suspicion)) {
    const NextStep& step = steps.front();
    const bool is_certain = step.only_if.empty();
    text +=
        fmt::format("{}{}, {}run '{}'{}{}{}", text.empty() ? "" : "; ",
                    is_certain ? purposeOf(step) : "if " + step.only_if, conditionsOf(step),
                    fmt::join(steps | std::views::transform(&NextStep::command), "' and '"),
                    is_certain ? "" : " and try again", step.loss.empty() ? "" : ": ", step.loss);
  }
  return text;
}

std::string withRemedies(const std::string& cause, const Remedies& remedies) {
  return remedies.empty() ? cause : fmt::format("{}; {}", cause, remediesText(remedies));
}

std::string instructionOf(const NextStep& step) {
  if (step.command.empty()) return step.do_first;
  const std::string conditions = conditionsOf(step);
  return conditions.empty() ? step.command : conditions + "run " + step.command;
}

std::vector<std::string> remedyLines(const Remedies& remedies) {
  std::vector<std::string> lines;
  for (const NextStep& step : remedies) {
    const std::string how = instructionOf(step);
    if (lines.empty())
      lines.push_back("next: " + how);
    else if (step.aim != Aim::kInspect)
      lines.push_back(fmt::format("or, {}{}: {}", purposeOf(step),
                                  step.loss.empty() ? "" : " (" + step.loss + ")", how));
  }
  return lines;
}

}  // namespace cctl::ops
