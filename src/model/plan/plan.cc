#include "model/plan/plan.h"

#include <algorithm>
#include <functional>
#include <map>
#include <set>
#include <utility>

#include "model/config/unset_keys.h"
#include "model/core/node_set.h"
#include "model/plan/classify.h"
#include "model/plan/early_starts.h"
#include "model/plan/first_batch.h"

namespace cctl {
namespace {

struct Change {
  Placed target;
  std::vector<OldGeneration> old;  // that run on the target's host, or are to
  std::string what;                // "1.0.0 → 1.1.0", for the title
  bool stop_first = false;         // whatever the order
  const ObservedInstance* reloads = nullptr;
};

// Of several generations of one instance on one host, the one that counts: the current one if it
// runs, else whichever runs, else the current one.
const ObservedInstance* principal(const std::vector<const ObservedInstance*>& generations) {
  const ObservedInstance* best = nullptr;
  const auto rank = [](const ObservedInstance& g) {
    return (g.running && !g.finishes_run ? 2 : 0) + (g.current ? 1 : 0);
  };
  for (const ObservedInstance* generation : generations)
    if (!best || rank(*generation) > rank(*best)) best = generation;
  return best;
}

size_t canaryOf(const Upgrade& upgrade, int total) {
  return upgrade.canary ? static_cast<size_t>(upgrade.canary->of(total)) : 0;
}

using cctl::idOf;
const InstanceId& idOf(const Change& change) { return change.target.instance; }
const HostName& hostOfItem(const Change& change) { return change.target.host; }
const HostName& hostOfItem(const ObservedInstance& instance) { return instance.host; }

// Cuts the instances of one plan into waves.
struct BatchCutter {
  size_t canary = 0;  // so many instances are still to go first
  // If set, instances go one at a time until this holds for one, which then has proven the change.
  std::function<bool(const InstanceId&)> proves{};

  struct Size {
    size_t batch;
    size_t most = SIZE_MAX;                // also of a canary
    std::map<HostName, size_t> by_host{};  // the most of a batch; other hosts have no limit
  };

  template <typename Item, typename WaveOf>
  void addWaves(std::vector<Item> items, const Size& limits, const WaveOf& wave_of, Plan& plan) {
    while (!items.empty()) {
      const size_t usual = proves ? 1 : std::max<size_t>(limits.batch, 1);
      const size_t size = std::min(limits.most, canary > 0 ? canary : usual);
      std::map<HostName, size_t> room = canary > 0 ? decltype(room)() : limits.by_host;
      std::vector<Item> part;
      std::vector<Item> rest;
      for (Item& one : items) {
        const auto left = room.find(hostOfItem(one));
        const bool fits = part.size() < size && (left == room.end() || left->second > 0);
        if (fits && left != room.end()) --left->second;
        (fits ? part : rest).push_back(std::move(one));
      }
      items = std::move(rest);
      plan.waves.push_back(wave_of(part));
      plan.waves.back().canary = std::exchange(canary, canary - std::min(canary, size)) > 0;
      for (const Item& one : part)
        if (proves && proves(idOf(one))) proves = nullptr;
    }
  }
};

// As for the watch of the first batch, an instance that was failing already proves nothing.
std::function<bool(const InstanceId&)> wasWell(const ServiceState& before) {
  return [&before](const InstanceId& id) {
    return !before.crashing.contains(id) && !before.lapsed.contains(id);
  };
}

// Takes the instances that do not serve out of `items`.
template <typename Item>
std::vector<Item> takeBroken(std::vector<Item>& items, const ServiceState& before) {
  const auto first = std::stable_partition(items.begin(), items.end(), [&](const Item& one) {
    return before.serving.contains(idOf(one));
  });
  std::vector<Item> broken(first, items.end());
  items.erase(first, items.end());
  return broken;
}

// One after the other: what is done to which instance. Those that the same is done to are folded:
// "web/[0-1] on host[1-2]: 1.0.0 → 1.1.0; web/2 on host3: start 1.1.0".
class Title {
 public:
  void add(const InstanceId& id, const HostName& host, const std::string& what) {
    auto part = std::find_if(parts_.begin(), parts_.end(),
                             [&](const Part& one) { return one.what == what; });
    if (part == parts_.end()) part = parts_.insert(parts_.end(), {what, {}, {}});
    part->ids.push_back(id.text());
    part->hosts.push_back(host.str());
  }
  std::string text() const {
    std::string text;
    for (const Part& part : parts_)
      text += fmt::format("{}{} on {}: {}", text.empty() ? "" : "; ", foldNodeSet(part.ids),
                          foldNodeSet(part.hosts), part.what);
    return text;
  }

 private:
  struct Part {
    std::string what;
    std::vector<std::string> ids, hosts;
  };
  std::vector<Part> parts_;
};

Millis drainTime(const Manifest& manifest) { return std::max(kLeastDrain, manifest.upgrade.drain); }

using ByPlace = std::map<Placed, std::vector<const ObservedInstance*>>;

ByPlace groupByPlace(const std::vector<ObservedInstance>& observed) {
  ByPlace groups;
  for (const ObservedInstance& instance : observed)
    groups[{instance.id, instance.host}].push_back(&instance);
  return groups;
}

OldGeneration oldOf(const ObservedInstance& instance) {
  return {instance.id, instance.host, instance.generation, instance.ready};
}

std::string changeOf(const ObservedInstance* old, const Version& version) {
  if (!old) return fmt::format("start version {}", version);
  if (old->version == version) return fmt::format("replace, keeping version {}", version);
  return fmt::format("{} → {}", old->version, version);
}

// A program reads its files some moments after the signal, and may end only then.
constexpr Millis kLeastReloadWatch{500};

ObserveStep observeReloaded(std::vector<InstanceId> ids, Millis observe) {
  return {std::move(ids), std::max(kLeastReloadWatch, observe), true};
}

// Instances with the same value of `spread` change one after another, so that a bad release harms
// few zones. Later sorts are stable, and so come first.
template <typename Item, typename HostOf>
void sortBySpread(std::vector<Item>& items, const SpreadValues& spread, HostOf host_of) {
  if (spread.empty()) return;
  std::ranges::stable_sort(items, {}, [&](const Item& one) {
    const auto value = spread.find(std::invoke(host_of, one));
    return value == spread.end() ? std::string_view() : std::string_view(value->second);
  });
}

class Planner {
 public:
  explicit Planner(const PlanInput& input) : input_(input), groups_(groupByPlace(input.observed)) {
    if (!input.only_adds)
      cutter_.canary = canaryOf(input.manifest->upgrade, static_cast<int>(input.placement.size()));
  }

  Plan plan() {
    const std::vector<Role> roles = classify(input_.observed, input_.placement, {});
    for (size_t i = 0; i < roles.size(); ++i)
      if (isOrphan(roles[i])) orphans_.insert(&input_.observed[i]);
    for (const Placed& placed : input_.placement) decide(placed);
    for (const auto& [place, generations] : groups_)
      if (placed_.count(place) == 0 && !input_.handovers.contains(place.instance))
        makeWay(generations);
    const bool serving = std::any_of(input_.observed.begin(), input_.observed.end(),
                                     [](const ObservedInstance& o) { return o.running; });
    const auto turn = [&](const Change& one) { return principal(groups_.at(one.target))->turn(); };
    for (std::vector<Change>* changes : {&replacements_, &reloads_})
      sortBySpread(*changes, input_.spread, [](const Change& one) { return one.target.host; });
    std::ranges::stable_sort(replacements_, {}, [&](const Change& one) {
      return principal(groups_.at(one.target))->turnAmong(input_.stateful);
    });
    std::ranges::stable_sort(reloads_, {}, turn);
    choosePeersToInform();
    for (Wave& handover : plan_.waves) informPeers(handover);
    if (input_.is_recovery) addRepairs();
    if (scalesOut())
      addWithinBounds(*input_.scale_out);
    else if (!serving)
      addWaves(creates_, {creates_.size()}, &Planner::addCreate);
    chooseFirstBatch();
    if (!scalesOut() && serving)
      addWaves(creates_, sizeOf(UpgradeOrder::kStartFirst), &Planner::addCreate);
    addReplacements();
    addWaves(reloads_, sizeOf(UpgradeOrder::kStopFirst), &Planner::addReload);
    cutter_.proves = nullptr;  // an update disturbs no process
    addWaves(updates_, {updates_.size()}, &Planner::addReload);
    excuseDownInstances();
    if (input_.is_upgrade) observeFirstBatch(*input_.manifest, plan_);
    // A stateful service may have changed its data, which a rollback would not undo.
    if ((input_.is_upgrade || (input_.force && serving)) && !input_.is_known_good &&
        !input_.is_recovery && !input_.stateful && !input_.manifest->stateful)
      watchFirstBatch(*input_.manifest, input_.before, input_.is_upgrade, plan_);
    markEarlyStarts(input_, plan_);
    if (!canaries_left_) addRemovals();
    plan_.watches_answers = input_.is_upgrade && !input_.is_known_good &&
                            !input_.manifest->routes.empty() &&
                            input_.manifest->upgrade.errors.is_on;
    return std::move(plan_);
  }

 private:
  bool isHeld(const InstanceId& id) const {
    return std::find(input_.held.begin(), input_.held.end(), id.index) != input_.held.end();
  }

  // Bound by the old one itself, or passed under another name: nobody else can listen on it.
  bool holdsPort(const ObservedInstance& old) const {
    const std::vector<Port>& ports = input_.manifest->ports;
    return std::any_of(ports.begin(), ports.end(), [&](const Port& port) {
      return port.fixed && std::any_of(old.ports.begin(), old.ports.end(), [&](const auto& held) {
               const bool passed = held.first == port.name &&
                                   std::count(old.sockets.begin(), old.sockets.end(), held.first);
               return held.second == *port.fixed && !passed;
             });
    });
  }

  bool mustStopFirst(const ObservedInstance& old) const {
    const bool may_share_data = input_.manifest->overlaps() && old.primary_probe.empty();
    return ((input_.stateful || old.stateful) && !may_share_data) || old.job || holdsPort(old) ||
           !old.difference.new_volumes.empty() || changesUser(old) || old.has_lasting_files;
  }

  bool isStartedOn(const HostName& host) const {
    return std::any_of(creates_.begin(), creates_.end(),
                       [&](const Change& change) { return change.target.host == host; });
  }

  bool isCreated(const InstanceId& id) const { return created_.contains(id); }

  // What runs where it is not placed is removed in the end. It stops first if a new generation
  // needs its port, or must not run beside it.
  void makeWay(const std::vector<const ObservedInstance*>& generations) {
    for (const ObservedInstance* one : generations)
      if (one->running && ((isStartedOn(one->host) && holdsPort(*one)) ||
                           ((one->stateful || one->job) && isCreated(one->id))))
        plan_.strays.push_back(oldOf(*one));
  }

  void decide(const Placed& placed) {
    placed_.insert(placed);
    if (const auto handover = input_.handovers.find(placed.instance);
        handover != input_.handovers.end())
      return addHandover(placed, handover->second);
    const auto found = groups_.find(placed);
    const ObservedInstance* main = found == groups_.end() ? nullptr : principal(found->second);
    std::vector<OldGeneration> strays =
        main ? orphansBeside(found->second, *main) : std::vector<OldGeneration>();
    if (isHeld(placed.instance)) {
      plan_.held.push_back(placed.instance);
    } else if (isAsWanted(main)) {
      plan_.kept.push_back(placed.instance);
      plan_.kept_running.push_back(*main);
    } else if (canReload(main)) {
      if (main->difference.isUpdate())
        updates_.push_back({placed, {}, "update, without a restart", false, main});
      else
        reloads_.push_back({placed, {}, "reload", false, main});
      plan_.kept_running.push_back(*main);
    } else if (main && (main->running || main->wanted)) {
      // One that waits to be restarted after a crash would come back beside the new one.
      // One of them may be what is published: none goes before the new one is.
      strays.insert(strays.begin(), oldOf(*main));
      replacements_.push_back({placed, std::exchange(strays, {}), changeOf(main, input_.version),
                               mustStopFirst(*main)});
    } else {
      creates_.push_back({placed, {}, changeOf(main, input_.version)});
      created_.insert(placed.instance);
      if (main == nullptr) plan_.first_there.insert(placed.instance);
    }
    plan_.strays.append_range(strays);
  }

  bool isAsWanted(const ObservedInstance* main) const {
    return main && main->ready && main->current && main->up_to_date && !input_.force;
  }

  bool canReload(const ObservedInstance* main) const {
    return main && main->ready && main->current && !input_.force &&
           (main->difference.isUpdate() ||
            (input_.manifest->reload && main->difference.takes == Takes::kReload));
  }

  // An instance that is down cannot try new settings, so it must not keep them from those that can.
  void excuseDownInstances() {
    const auto is_down = [&](const InstanceId& id) {
      return input_.before.down.contains(id) || input_.before.lapsed.contains(id);
    };
    if (std::ranges::all_of(updates_, [&](const Change& one) { return is_down(idOf(one)); }))
      return;
    for (const ObservedInstance& one : input_.observed)
      if (one.current && one.difference.isUpdate() && is_down(one.id)) plan_.excused.insert(one.id);
  }

  // The registry's placement says where the data is. A generation on any other host is left from an
  // interrupted attempt, was never published, and has an outdated copy.
  void addHandover(const Placed& target, const Handover& handover) {
    const InstanceId& id = target.instance;
    const Move move{id, handover.from, target.host};
    std::vector<OldGeneration> old;
    for (const ObservedInstance& one : input_.observed)
      if (one.id == id && (one.running || one.wanted))
        (one.host == move.from ? old : plan_.strays).push_back(oldOf(one));
    Wave wave;
    wave.title = handover.restore ? fmt::format("{}: restore on {}", id, move.to)
                                  : fmt::format("{}: move from {} to {}", id, move.from, move.to);
    if (!input_.manifest->isJob())
      wave.steps = {WithdrawStep{{id}, !isHeld(id)}, DrainStep{old, drainTime(*input_.manifest)}};
    const auto source = groups_.find({id, move.from});
    if (old.empty() && source != groups_.end())
      wave.steps.emplace_back(StopStep{{oldOf(*principal(source->second))}, true, true});
    wave.steps.emplace_back(StopStep{old, true});
    if (handover.copies_data) wave.steps.emplace_back(CopyDataStep{{move}});
    if (handover.restore) wave.steps.emplace_back(RestoreDataStep{{move}, *handover.restore});
    if (isHeld(id))
      plan_.held.push_back(id);
    else
      wave.steps.insert(wave.steps.end(), {StartStep{{target}, true}, observe({id})});
    wave.steps.emplace_back(CommitMoveStep{{move}});
    if (source != groups_.end() && move.from != move.to) {
      wave.steps.emplace_back(ForgetStep{{oldOf(*principal(source->second))}});
      handed_over_.insert(source->first);
    }
    std::erase_if(wave.steps, isEmpty);
    if (!groups_.contains(target)) plan_.first_there.insert(id);
    plan_.waves.push_back(std::move(wave));
  }

  // If an older generation runs in place of the current one, the current one goes as well.
  std::vector<OldGeneration> orphansBeside(const std::vector<const ObservedInstance*>& generations,
                                           const ObservedInstance& main) const {
    std::vector<OldGeneration> strays;
    for (const ObservedInstance* one : generations)
      if (one != &main && (orphans_.contains(one) || (one->current && one->wanted)))
        strays.push_back(oldOf(*one));
    return strays;
  }

  bool startsFirst(const std::vector<Change>& changes) const {
    return input_.manifest->upgrade.order == UpgradeOrder::kStartFirst &&
           std::ranges::none_of(changes, &Change::stop_first);
  }

  // The instances that are kept prove that this very spec works.
  bool scalesOut() const {
    return input_.scale_out && !input_.is_upgrade && (input_.only_adds || !plan_.kept.empty()) &&
           !canaries_left_;
  }

  void addWithinBounds(const StartBounds& bounds) {
    std::map<size_t, std::vector<Change>> waves;
    std::map<HostName, size_t> starts;
    for (const Change& one : creates_)
      waves[starts[one.target.host]++ / bounds.of(one.target.host)].push_back(one);
    for (const auto& [number, wave] : waves) addWaves(wave, {wave.size()}, &Planner::addCreate);
  }

  // No client depends on an instance that is down, so it needs no canary, batch or withdrawal.
  void addRepairs() {
    std::vector<Change> changes;
    for (std::vector<Change>* list : {&creates_, &replacements_})
      std::erase_if(*list, [&](const Change& one) {
        if (!input_.before.down.contains(idOf(one))) return false;
        changes.push_back(one);
        return true;
      });
    if (changes.empty()) return;
    std::ranges::sort(changes, {}, &Change::target);
    const std::vector<InstanceId> ids = instancesOf(targetsOf(changes));
    const bool publishes_first = input_.before.is_outage || observe(ids).duration == Millis(0);
    Wave wave{
        titleOf(changes),
        {StartStep{.items = targetsOf(changes), .is_repair = true, .publishes = publishes_first}}};
    if (publishes_first)
      wave.steps.insert(wave.steps.end(), {PublishStep{ids}, observe(ids)});
    else
      wave.steps.insert(wave.steps.end(), {observe(ids), PublishStep{ids}});
    wave.steps.emplace(startsFirst(changes) ? wave.steps.end() : wave.steps.begin(),
                       StopStep{oldOfAll(changes)});
    plan_.waves.push_back(std::move(wave));
  }

  // A rollback has nothing to prove, except that a stopped instance can start again.
  void chooseFirstBatch() {
    if (!input_.batch.beginsWithOne()) return;
    if (!input_.is_known_good)
      cutter_.proves = wasWell(input_.before);
    else if (!startsFirst(replacements_))
      cutter_.proves = [this](const InstanceId& id) { return input_.before.serving.contains(id); };
  }

  BatchCutter::Size sizeOf(UpgradeOrder order) const {
    BatchCutter::Size size{input_.batch.sizeFor(*input_.manifest, input_.placement.size(), order)};
    if (order == UpgradeOrder::kStartFirst)
      size.by_host = input_.batch.mostByHost(input_.placement);
    return size;
  }

  // A batch that has all of them stays one wave.
  void addReplacements() {
    const bool starts_first = startsFirst(replacements_);
    BatchCutter::Size size =
        sizeOf(starts_first ? UpgradeOrder::kStartFirst : UpgradeOrder::kStopFirst);
    const size_t most = starts_first ? SIZE_MAX : input_.batching.most_down;
    if (input_.batching.broken_first &&
        std::min(most, cutter_.canary > 0 ? cutter_.canary : size.batch) < replacements_.size())
      addWaves(takeBroken(replacements_, input_.before), size, &Planner::addReplacement);
    size.most = most;
    addWaves(replacements_, size, &Planner::addReplacement);
  }

  void addWaves(std::vector<Change> changes, const BatchCutter::Size& size,
                void (Planner::*add_steps)(Wave&, const std::vector<Change>&)) {
    if (canaries_left_) {
      cutter_.canary = std::min(*canaries_left_, changes.size());
      *canaries_left_ -= cutter_.canary;
      changes.resize(cutter_.canary);
    }
    const auto wave_of = [&](const std::vector<Change>& part) {
      Wave wave{titleOf(part), {}};
      (this->*add_steps)(wave, part);
      return wave;
    };
    cutter_.addWaves(std::move(changes), size, wave_of, plan_);
  }

  static std::string titleOf(const std::vector<Change>& changes) {
    Title title;
    for (const Change& one : changes) title.add(one.target.instance, one.target.host, one.what);
    return title.text();
  }
  static std::vector<Placed> targetsOf(const std::vector<Change>& changes) {
    std::vector<Placed> targets;
    for (const Change& change : changes) targets.push_back(change.target);
    return targets;
  }
  static std::vector<OldGeneration> oldOfAll(const std::vector<Change>& changes) {
    std::vector<OldGeneration> all;
    for (const Change& change : changes) all.append_range(change.old);
    return all;
  }

  void addCreate(Wave& wave, const std::vector<Change>& changes) {
    const StartStep start{targetsOf(changes)};
    wave.steps = {start, observe(instancesOf(start.items)), PublishStep{instancesOf(start.items)}};
    if (input_.manifest->isJob()) wave.steps.pop_back();
    informPeers(wave);
  }

  // A canary proves a change before any other instance gets it, so it informs nobody.
  void choosePeersToInform() {
    const auto joins = [&](const InstanceId& id) { return input_.joining.contains(id); };
    if (canaries_left_ || (std::ranges::none_of(created_, joins) &&
                           std::ranges::none_of(instancesOf(itemsOf<StartStep>(plan_)), joins)))
      return;
    for (const Change& one : std::exchange(reloads_, {})) to_inform_.push_back(*one.reloads);
    for (const Change& one : replacements_) plan_.uninformed.push_back(idOf(one));
    for (const ObservedInstance& one : input_.peers)
      if (canReload(&one) && !one.difference.isUpdate())
        to_inform_.push_back(one);
      else if (!one.up_to_date)
        plan_.uninformed.push_back(one.id);
  }

  // The peers reload one by one. They may pass their readiness checks only once the member is up.
  void informPeers(Wave& wave) {
    auto start = std::ranges::find_if(wave.steps, [&](const Step& step) {
      return std::holds_alternative<StartStep>(step) && !isEmpty(onlyOf(step, input_.joining));
    });
    if (start == wave.steps.end() || to_inform_.empty()) return;
    const std::vector<InstanceId> ids = instancesOf(to_inform_);
    start = wave.steps.insert(start + 1, observeReloaded(ids, Millis(0))) - 1;
    for (const ObservedInstance& one : std::exchange(to_inform_, {}))
      start = wave.steps.insert(start, {ReloadStep{{one}, !input_.is_known_good},
                                        ObserveStep{{one.id}, kLeastReloadWatch}}) +
              2;
    for (Step& step : wave.steps)
      if (auto* commit = std::get_if<CommitMoveStep>(&step)) commit->informed = ids;
  }

  void addReload(Wave& wave, const std::vector<Change>& changes) {
    ReloadStep reload{{}, !input_.is_known_good};
    for (const Change& change : changes) reload.items.push_back(*change.reloads);
    wave.steps = {reload};
    if (!reload.items.front().difference.isUpdate())
      wave.steps.emplace_back(observeReloaded(instancesOf(reload.items), observe({}).duration));
  }

  // A service that becomes a job is still published.
  bool onlyJobsRun() const {
    return input_.manifest->isJob() &&
           std::all_of(input_.observed.begin(), input_.observed.end(),
                       [](const ObservedInstance& one) { return one.job || !one.current; });
  }

  // A run cannot go on while its data directory passes to another user.
  bool letsRunsFinish() const {
    return onlyJobsRun() && !input_.is_known_good && !setsKey(*input_.manifest, "upgrade.drain") &&
           std::ranges::none_of(input_.observed, changesUser);
  }

  ObserveStep observe(std::vector<InstanceId> ids) const {
    const Millis observe = input_.manifest->upgrade.observe;
    if (!input_.is_known_good && (!input_.is_recovery || input_.only_adds))
      return {std::move(ids), observe};
    // Without a readiness check, only time shows that the program still starts.
    const bool has_check = !std::holds_alternative<NoProbe>(input_.manifest->health.ready);
    return {std::move(ids), has_check ? Millis(0) : std::min(observe, kUncheckedObserve)};
  }

  // Before an old one goes, the new one must also have kept up with its clients.
  void addReplacement(Wave& wave, const std::vector<Change>& changes) {
    const std::vector<InstanceId> ids = instancesOf(targetsOf(changes));
    const DrainStep drain{oldOfAll(changes), drainTime(*input_.manifest)};
    const StartStep start{targetsOf(changes)};
    const PublishStep publish{ids};
    const StopStep stop{.items = oldOfAll(changes), .after_runs = letsRunsFinish()};
    // Earlier waves have started instances too.
    const bool is_alone = !input_.manifest->isReplicaSet() && plan_.waves.empty() &&
                          std::ranges::all_of(input_.before.serving, [&](const InstanceId& id) {
                            return std::ranges::count(ids, id) > 0;
                          });
    if (onlyJobsRun())
      wave.steps = {stop, start, observe(ids)};
    else if (input_.manifest->isJob())
      wave.steps = {WithdrawStep{ids}, drain, stop, start, observe(ids)};
    else if (startsFirst(changes))
      wave.steps = {start, observe(ids), publish, drain, ObserveStep{ids, Millis(0)}, stop};
    else if (observe(ids).duration > Millis(0) && is_alone)
      wave.steps = {WithdrawStep{ids, true}, drain, stop, start, publish, observe(ids)};
    else
      wave.steps = {WithdrawStep{ids, true}, drain, stop, start, observe(ids), publish};
  }

  // Whatever is on a host where it does not belong (any more): fewer instances, or moved ones.
  void addRemovals() {
    ForgetStep forget;
    WithdrawStep withdraw;
    for (const auto& [place, generations] : groups_) {
      if (placed_.count(place) || handed_over_.contains(place)) continue;
      forget.items.push_back(oldOf(*principal(generations)));
      const auto successor = placed_.lower_bound({place.instance, HostName()});
      if (successor != placed_.end() && successor->instance == place.instance)
        forget.successors.push_back(*successor);
      else
        withdraw.items.push_back(place.instance);
    }
    for (const Placed& entry : input_.unseen) withdraw.items.push_back(entry.instance);
    if (forget.items.empty() && withdraw.items.empty()) return;
    Wave wave;
    Title title;
    for (const OldGeneration& old : forget.items) title.add(old.id, old.host, "remove");
    for (const Placed& entry : input_.unseen) title.add(entry.instance, entry.host, "remove");
    wave.title = title.text();
    if (!withdraw.items.empty()) wave.steps.emplace_back(withdraw);
    if (!forget.items.empty()) {
      wave.steps.emplace_back(DrainStep{forget.items, drainTime(*input_.manifest)});
      // Before one that has moved goes, its successor must still be there.
      if (ObserveStep moved{movedAway(forget.items), Millis(0)}; !moved.items.empty())
        wave.steps.emplace_back(std::move(moved));
      wave.steps.emplace_back(forget);
    }
    plan_.waves.push_back(std::move(wave));
  }

  std::vector<InstanceId> movedAway(const std::vector<OldGeneration>& gone) const {
    std::vector<InstanceId> moved;
    for (const OldGeneration& old : gone)
      if (isCreated(old.id)) moved.push_back(old.id);
    return moved;
  }

  const PlanInput& input_;
  const ByPlace groups_;
  BatchCutter cutter_;
  std::optional<size_t> canaries_left_ = input_.canary_only;
  std::set<const ObservedInstance*> orphans_;  // once the plan has published what it keeps
  std::set<Placed> placed_;
  std::vector<Change> creates_;
  std::set<InstanceId> created_;  // those of creates_, also once addRepairs() has taken them
  std::vector<Change> replacements_;
  std::vector<Change> reloads_, updates_;
  std::vector<ObservedInstance> to_inform_;  // until a wave has taken them
  std::set<Placed> handed_over_;             // sources that their handover removes
  Plan plan_;
};

Step filtered(Step step, const std::set<InstanceId>& ids, bool keep) {
  std::visit(
      [&](auto& one) {
        std::erase_if(one.items,
                      [&](const auto& item) { return (ids.count(idOf(item)) != 0) != keep; });
      },
      step);
  return step;
}

Wave restartWave(const RestartInput& input, const std::vector<ObservedInstance>& part) {
  Wave wave;
  const std::vector<InstanceId> ids = instancesOf(part);
  std::vector<OldGeneration> old;
  Title title;
  for (const ObservedInstance& instance : part) {
    title.add(instance.id, instance.host, "restart");
    old.push_back(oldOf(instance));
  }
  wave.title = title.text();
  const Manifest& manifest = *input.manifest;
  const int beside =
      input.published_beside + static_cast<int>(input.instances.size() - part.size());
  const ObserveStep observe{ids, manifest.upgrade.observe};
  // Where clients have nobody else, they come back to it: the sooner, the better.
  if (manifest.isJob())
    wave.steps = {RestartStep{old}};
  else if (beside == 0)
    wave.steps = {RestartStep{old}, observe, PublishStep{ids}};
  else
    wave.steps = {WithdrawStep{ids, true}, DrainStep{old, drainTime(manifest)}, RestartStep{old},
                  observe, PublishStep{ids}};
  return wave;
}

Wave reloadWave(const RestartInput& input, const std::vector<ObservedInstance>& part) {
  SignalStep reload;
  Title title;
  for (const ObservedInstance& one : part) {
    title.add(one.id, one.host, "reload");
    reload.items.push_back({one.id, one.host});
  }
  return {title.text(),
          {reload, observeReloaded(instancesOf(part), input.manifest->upgrade.observe)}};
}

Plan planInBatches(const RestartInput& input,
                   Wave (*wave_of)(const RestartInput&, const std::vector<ObservedInstance>&)) {
  Plan plan;
  const Upgrade& upgrade = input.manifest->upgrade;
  const size_t all = input.instances.size();
  const size_t most = input.published_beside == 0 && all > 1 ? all - 1 : all;
  BatchCutter cutter{std::min(most, canaryOf(upgrade, input.total))};
  if (input.batch.beginsWithOne()) cutter.proves = wasWell(input.before);
  const size_t batch =
      std::min(most, input.batch.sizeFor(*input.manifest, static_cast<size_t>(input.total),
                                         UpgradeOrder::kStopFirst));
  std::vector<ObservedInstance> instances = input.instances;
  sortBySpread(instances, input.spread, &ObservedInstance::host);
  std::ranges::stable_sort(instances, {}, [&](const ObservedInstance& one) {
    return one.turnAmong(input.manifest->stateful);
  });
  const auto wave = std::bind_front(wave_of, std::cref(input));
  if (input.batching.broken_first)
    cutter.addWaves(takeBroken(instances, input.before), {batch}, wave, plan);
  cutter.addWaves(instances, {batch, input.batching.most_down}, wave, plan);
  watchFirstBatch(*input.manifest, input.before, false, plan);
  return plan;
}

}  // namespace

bool Wave::repairs() const {
  return std::ranges::any_of(steps, [](const Step& step) {
    const auto* start = std::get_if<StartStep>(&step);
    return start != nullptr && start->is_repair;
  });
}

Plan planOf(std::vector<Step> steps, std::string title) {
  Plan plan;
  plan.waves.push_back({std::move(title), std::move(steps)});
  return plan;
}

bool changesUser(const ObservedInstance& old) {
  return old.current && (old.has_other_image_user || old.difference.changes_user);
}

Plan planRollout(const PlanInput& input) { return Planner(input).plan(); }

Placement renewedBy(const Plan& plan) {
  Placement renewed = itemsOf<StartStep>(plan);
  for (const ObservedInstance& one : itemsOf<ReloadStep>(plan))
    renewed.push_back({one.id, one.host});
  return renewed;
}

std::vector<OldGeneration> currentGenerations(const Placement& placement) {
  std::vector<OldGeneration> generations;
  for (const Placed& one : placement) generations.push_back({one.instance, one.host});
  return generations;
}

std::vector<HostName> hostsOf(const Placement& placement) {
  std::set<HostName> hosts;
  for (const Placed& one : placement) hosts.insert(one.host);
  return {hosts.begin(), hosts.end()};
}

Plan planRestart(const RestartInput& input) { return planInBatches(input, restartWave); }

Plan planReload(RestartInput input) {
  const bool has_peers = !input.manifest->isJob() && input.total > 1;
  SignalStep rest;
  std::erase_if(input.instances, [&](const ObservedInstance& one) {
    if (has_peers && one.ready) return false;
    rest.items.push_back({one.id, one.host});
    return true;
  });
  Plan plan = planInBatches(input, reloadWave);
  if (!rest.items.empty()) plan.waves.push_back({"", {rest}});
  return plan;
}

EndpointStages endpointStages(const Plan& plan, std::vector<Endpoint> before,
                              const std::map<InstanceId, Endpoint>& fresh) {
  EndpointStages stages;
  const auto change = [&](const std::vector<InstanceId>& ids, bool publish,
                          bool is_temporary = false) {
    std::vector<Endpoint> after = stages.empty() ? before : stages.back();
    for (const InstanceId& id : ids) {
      std::erase_if(after, [&](const Endpoint& old) { return old.instance == id; });
      if (const auto found = fresh.find(id); publish && found != fresh.end())
        after.push_back(found->second);
    }
    std::sort(after.begin(), after.end(),
              [](const Endpoint& a, const Endpoint& b) { return a.instance < b.instance; });
    if (is_temporary && after.empty()) return;
    if (after != (stages.empty() ? before : stages.back())) stages.push_back(std::move(after));
  };
  for (const Wave& wave : plan.waves)
    for (const Step& step : wave.steps) {
      if (const auto* publish = std::get_if<PublishStep>(&step)) change(publish->items, true);
      if (const auto* withdraw = std::get_if<WithdrawStep>(&step))
        change(withdraw->items, false, withdraw->is_temporary);
      if (const auto* record = std::get_if<RecordStep>(&step))  // a drained one is not rendered
        change(record->items, false);
      if (const auto* commit = std::get_if<CommitMoveStep>(&step))
        for (const Move& move : commit->items) change({move.id}, true);
    }
  return stages;
}

std::string_view stepName(const Step& step) {
  constexpr std::string_view kNames[] = {"start",
                                         "observe",
                                         "publish",
                                         "withdraw",
                                         "drain",
                                         "stop",
                                         "restart",
                                         "forget",
                                         "reload",
                                         "copy data",
                                         "commit move",
                                         "mark",
                                         "start",
                                         "stop",
                                         "signal",
                                         "reconfigure",
                                         "record endpoints",
                                         "record health",
                                         "discard",
                                         "restore",
                                         "resume",
                                         "revert",
                                         "restore data",
                                         "revert data"};
  static_assert(std::size(kNames) == std::variant_size_v<Step>);
  if (const auto* mark = std::get_if<MarkStep>(&step); mark && mark->as != MarkStep::As::kRetired)
    return mark->as == MarkStep::As::kStopped ? "hold" : "let go";
  return kNames[step.index()];
}

bool isEmpty(const Step& step) {
  return std::visit([](const auto& one) { return one.items.empty(); }, step);
}

Step onlyOf(const Step& step, const std::set<InstanceId>& ids) { return filtered(step, ids, true); }
Step without(const Step& step, const std::set<InstanceId>& ids) {
  return filtered(step, ids, false);
}

}  // namespace cctl
