// From what should run and what runs to waves of steps, as data. Pure.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "base/clock.h"
#include "model/config/manifest.h"
#include "model/core/endpoint.h"
#include "model/core/repository.h"
#include "model/place/placement.h"
#include "model/plan/batch_rule.h"
#include "model/plan/observed.h"
#include "model/plan/service_state.h"

namespace cctl {

// A generation that exists on a host.
struct OldGeneration {
  InstanceId id;
  HostName host;
  int generation = 0;
  bool ready = false;  // when it was looked at: put back, it must be so again
  Placed place() const { return {id, host}; }
  friend auto operator<=>(const OldGeneration&, const OldGeneration&) = default;
};

inline const InstanceId& idOf(const InstanceId& id) { return id; }
inline const InstanceId& idOf(const Placed& item) { return item.instance; }
template <typename Item>
const InstanceId& idOf(const Item& item) {
  return item.id;
}

// Steps. All items of one step are done at the same time; undone means: put back as before.
struct StartStep {  // new generations: allocate ports, render, start, await readiness. Undo: stop
                    // them
  std::vector<Placed> items;
  bool in_handover = false;  // until a CommitMoveStep, their shims start nothing by themselves
  bool is_repair = false;    // the instances are down, so several start on a host at once
  bool publishes = false;  // each as soon as it is ready, in place of the PublishStep that follows
};
// The new ones must stay ready and not restart for so long; 0: look once. Undo: nothing
struct ObserveStep {
  std::vector<InstanceId> items;
  Millis duration{0};
  bool rechecks = false;  // they were reloaded, and must then pass their readiness check again
};
struct PublishStep {  // enter the new ones in the registry. Undo: the entries as before
  std::vector<InstanceId> items;
  bool is_return = false;  // the same entries as before a WithdrawStep, which nothing can veto
};
struct WithdrawStep {  // take entries out of the registry. Undo: the entries as before
  std::vector<InstanceId> items;
  // The plan publishes them again. If no endpoint is left meanwhile, dependent services keep
  // theirs.
  bool is_temporary = false;
};
// Let clients move on: at least kLeastDrain, then until nobody is connected to these for a while,
// or `most` is up. Undo: nothing
struct DrainStep {
  std::vector<OldGeneration> items;
  Millis most{0};
  bool announces = false;  // first: an interrupted command may not have pushed the endpoints
};
struct StopStep {  // old generations. Undo: start them again
  std::vector<OldGeneration> items;
  bool in_handover = false;  // until they are started again, their shims do not start them
  bool were_down = false;    // so there is nothing to undo
  bool after_runs = false;   // a job's run goes on to its end, and nothing waits for it
};
// Stop and start the very generation that runs. Undo: nothing; the registry is put back only where
// it runs again
struct RestartStep {
  std::vector<OldGeneration> items;
};
struct ForgetStep {  // take instances off hosts where they no longer belong. Never undone: comes
                     // last
  std::vector<OldGeneration> items;
  Placement successors{};  // the new places of those that have moved, recorded first
};
// Give running generations today's config and reload them. Undo: the same with the previous config
struct ReloadStep {
  std::vector<ObservedInstance> items;
  bool tries_checks = true;  // a process that fails a changed health check keeps its settings
};
// Copy and verify the data directories of stopped instances. Undo: nothing; the source is untouched
struct CopyDataStep {
  std::vector<Move> items;
};
struct RestoreSource {
  BackupSnapshot snapshot;
  int epoch = 0;  // of the restored data; 0: it is not to be backed up
  InstanceId instance{};
  std::optional<Repository> repository{};  // nullopt: the instance's own
};
// Replace the data of stopped instances on their new hosts with a snapshot. Undo: RevertDataStep
struct RestoreDataStep {
  std::vector<Move> items;
  RestoreSource source{};
};
// Record the new host, and then publish the instance there. After the record, no step of this
// instance is undone any more
struct CommitMoveStep {
  std::vector<Move> items;
  bool source_is_stopped = true;
  std::vector<InstanceId> informed{};  // their reload with the new host is not undone either
};
// Record the operator's request. No earlier step of these instances is undone after that, and an
// interrupt waits for the end of the wave
struct MarkStep {
  enum class As { kStarted, kStopped, kRetired };
  std::vector<InstanceId> items;
  As as = As::kStopped;
  std::set<HostName> unreached{};  // hosts that must act on it when they return
};
// Start existing generations; 0 is the current one. Undo: nothing
struct StartExistingStep {
  std::vector<OldGeneration> items;
};
// Stop instances until they are started again, also across boots. Undo: nothing
struct HoldStep {
  std::vector<Placed> items;
  std::string by{};  // another operator, whose stop this repeats
};
// Send a signal; 0 reloads as the manifest says. Undo: nothing
struct SignalStep {
  std::vector<Placed> items;
  int number = 0;
};
// Render generations again with today's endpoints of their dependencies, and apply `action`. One
// that was not ready before may stay down. Undo: nothing
struct ReconfigureStep {
  std::vector<OldGeneration> items;
  OnChange action = OnChange::kNone;
  std::set<int> must_serve{};  // they are down because of earlier endpoints
  bool is_rollback = false;    // the earlier endpoints are back, so any instance may stay down
};
// Replace the entries of these instances, and notify nobody. Undo: nothing
struct RecordStep {
  std::vector<InstanceId> items;
  std::vector<Endpoint> entries{};
};
// The same without a lock: write the whole list, unless it has changed since it was read
struct SwapStep {
  std::vector<InstanceId> items;
  ServiceEndpoints list{};
};

// The steps that undo others.
// Stop the generations that a StartStep has started, and remove these instances from their hosts
struct DiscardStep {
  std::vector<Placed> items;
  std::set<InstanceId> removed{};
};
// Publish the entries that these instances had before the plan
struct RestoreStep {
  std::vector<InstanceId> items;
  std::set<InstanceId> withheld{};  // stay withdrawn until their old generation runs again
  bool drains_new = false;          // the new generations were published
};
// Start old generations again
struct ResumeStep {
  std::vector<OldGeneration> items;
  bool were_stopped = true;  // false: only those that have ended by themselves
};
// Give reloaded generations their previous config
struct RevertStep {
  std::vector<ObservedInstance> items;
};
// Bring back the data that a restore has set aside, and remove these instances from their hosts
struct RevertDataStep {
  std::vector<Move> items;
  std::set<InstanceId> removed{};
};
using Step =
    std::variant<StartStep, ObserveStep, PublishStep, WithdrawStep, DrainStep, StopStep,
                 RestartStep, ForgetStep, ReloadStep, CopyDataStep, CommitMoveStep, MarkStep,
                 StartExistingStep, HoldStep, SignalStep, ReconfigureStep, RecordStep, SwapStep,
                 DiscardStep, RestoreStep, ResumeStep, RevertStep, RestoreDataStep, RevertDataStep>;

std::vector<OldGeneration> currentGenerations(const Placement& placement);  // as generation 0
std::vector<HostName> hostsOf(const Placement& placement);                  // sorted, each once
// Of placements, generations or moves.
template <typename Item>
std::vector<InstanceId> instancesOf(const std::vector<Item>& items) {
  std::vector<InstanceId> ids;
  ids.reserve(items.size());
  for (const Item& one : items) ids.push_back(idOf(one));
  return ids;
}

// Shortest drain after a withdrawal: what readers need to hear of it.
constexpr Millis kLeastDrain{1'000};

std::string_view stepName(const Step& step);  // "start"
bool isEmpty(const Step& step);
// The part of a step that is about these instances, and the rest of it.
Step onlyOf(const Step& step, const std::set<InstanceId>& ids);
Step without(const Step& step, const std::set<InstanceId>& ids);

struct Wave {
  std::string title;  // "sudoku-solver/[0-1] on host[1-2]: 1.0.0 → 1.1.0"
  std::vector<Step> steps;
  bool canary = false;
  // The wave ends only once these have served for `watch`. A crash fails them. See first_batch.h.
  std::vector<InstanceId> watched{};
  Millis watch{0};
  bool skips_watch = false;  // its instances were failing already
  // So many other instances must serve while this wave, or its undo, takes one down.
  size_t keeps = 0;
  bool starts_early = false;  // while the previous wave drains; see early_starts.h

  bool repairs() const;  // it replaces instances that are down
};

struct Plan {
  std::vector<Wave> waves;
  std::vector<InstanceId> kept;  // already as they should be
  std::vector<InstanceId> held;  // stopped by a person: left alone
  // What runs of `kept`. A roll-out that was killed may have started it and not published it.
  std::vector<ObservedInstance> kept_running;
  // Stopped at once, before anything else. Those beside what is replaced go with that instead.
  std::vector<OldGeneration> strays;
  // Of what is started: those that nothing was known of where they are started.
  std::set<InstanceId> first_there;
  bool watches_answers = false;  // the answers to visitors can end it
  bool guards_members = false;   // the members of its replica set are asked again before each wave
  bool heeds_lapses = false;     // a lapse of an instance that it has renewed can end it
  bool resumes = false;          // an interrupted rollout, whose instances must be observed too
  std::optional<ServiceState> before{};  // nullopt: the plan was made without asking the hosts
  // Each runs `hooks.pre_stop` before the first step that takes it out of service.
  std::vector<OldGeneration> pre_stops{};
  // They run with a list of `peers` that lacks a new member while that one starts.
  std::vector<InstanceId> uninformed{};
  // They were down before an edit that the others take in place. Their failure ends no plan.
  std::set<InstanceId> excused{};

  bool empty() const { return waves.empty() && strays.empty(); }
};

// A plan of one wave.
Plan planOf(std::vector<Step> steps, std::string title = "");

// The move of an instance that must never run on two hosts at once: a stateful one, or a job.
struct Handover {
  HostName from;
  bool copies_data = false;
  std::optional<RestoreSource> restore{};  // then the instance may also stay on its host
};

// How a plan divides the instances that it stops, so that enough others keep serving.
struct Batching {
  bool broken_first = false;    // those that do not serve go first, in their own waves
  size_t most_down = SIZE_MAX;  // of those that serve, in one wave
};

// How many instances may start on each host at the same time. Other hosts take one.
struct StartBounds {
  std::map<HostName, size_t> by_host{};
  size_t of(const HostName& host) const { return by_host.contains(host) ? by_host.at(host) : 1; }
};

struct PlanInput {
  const Manifest* manifest = nullptr;
  Version version;
  Placement placement;                     // where each instance belongs
  std::vector<ObservedInstance> observed;  // every generation known of on reachable hosts
  std::vector<int> held;
  bool force = false;  // replace also what is up to date
  // Of those of `placement` that have no generation where they belong: the files that they get.
  std::map<InstanceId, std::vector<FileDifference>> new_files{};
  // Wanted no more, and seen on no host that was asked: only the registry still has them.
  Placement unseen{};
  bool stateful = false;  // even if the manifest that is rolled out does not say so
  std::map<InstanceId, Handover> handovers{};
  // If set, the plan has only canary waves, which change at most so many instances.
  std::optional<size_t> canary_only{};
  bool is_upgrade = false;     // a deploy that replaces instances with different ones
  bool is_known_good = false;  // new instances need only become ready
  ServiceState before{};
  Batching batching{};
  // If set, more instances of an unchanged service start within these bounds, and not in batches.
  std::optional<StartBounds> scale_out{};
  bool only_adds = false;  // `placement` has only further instances of a spec that is deployed
  // Instances that are down go first, and together. It is watched after its commit, not before.
  bool is_recovery = false;
  BatchRule batch{};
  // If the config lists `peers`: the instances whose place is new to the others.
  std::set<InstanceId> joining{};
  std::vector<ObservedInstance> peers{};  // of a move: the instances that stay, compared
  SpreadValues spread{};
};

// `upgrade.canary` first of all. Creates (all at once when nothing of the service runs, else batch
// by batch like the rest), then replacements in batches (batch_rule.h), then what is no longer
// placed anywhere. Where the old one has a port for itself that the new one is to be passed, or
// runs as another user, whose the instance's data is, it stops first, whatever `upgrade.order`
// says. A generation that runs beside its instance's current one is a stray of an unfinished
// roll-out. Handovers come first, one instance at a time. With `reload`, a change of only the
// config is a reload instead of a replacement, and what only the shim reads changes in place. Jobs
// are never published. Peers that can reload get their new list just before a joining member
// starts.
Plan planRollout(const PlanInput& input);

// Whether the generation that replaces `old` runs as another user, by `user` or by its image.
bool changesUser(const ObservedInstance& old);

// The items of all steps of one kind.
template <typename Kind>
auto itemsOf(const Plan& plan) {
  decltype(Kind::items) items;
  for (const Wave& wave : plan.waves)
    for (const Step& step : wave.steps)
      if (const auto* one = std::get_if<Kind>(&step))
        items.insert(items.end(), one->items.begin(), one->items.end());
  return items;
}
// The instances that the plan starts anew or reloads.
Placement renewedBy(const Plan& plan);

struct RestartInput {
  const Manifest* manifest = nullptr;
  // The current generation of each instance to be restarted; running or not.
  std::vector<ObservedInstance> instances;
  int total = 0;  // instances of the service: what a percentage is of
  // Others of the service that are published: clients can go there meanwhile.
  int published_beside = 0;
  ServiceState before{};
  Batching batching{};
  BatchRule batch{};
  SpreadValues spread{};
};

// By canary and batches as a roll-out, but never all that clients can go to at once; the old
// process always before the new one: it is the same generation, and has the same ports. Where all
// ports are passed sockets and clients have nowhere else to go, an instance stays published: they
// wait in the socket's queue.
Plan planRestart(const RestartInput& input);
// The command `reload`, in the batches of a restart. Instances that are not ready come last.
Plan planReload(RestartInput input);

// What is published after each step of the plan that changes it, in their order; `before` is not
// among them. `fresh`: the entries that its PublishSteps make.
using EndpointStages = std::vector<std::vector<Endpoint>>;
EndpointStages endpointStages(const Plan& plan, std::vector<Endpoint> before,
                              const std::map<InstanceId, Endpoint>& fresh);

}  // namespace cctl
