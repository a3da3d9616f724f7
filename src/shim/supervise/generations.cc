#include "shim/supervise/generations.h"

#include <algorithm>

#include "model/core/names.h"
#include "shim/decide/forwarded_links.h"
#include "shim/decide/reports.h"
#include "shim/decide/start_turns.h"

namespace cctl::shim {
namespace {

using protocol::InstanceRef;

constexpr size_t kKeepGenerations = 5;

}  // namespace

Generations::Generations(const Platform& platform, std::function<void(Generation&)> on_load,
                         std::function<void(const Generation&)> on_change,
                         std::function<DataAccess(const protocol::GenerationSpec&)> access)
    : platform_(platform),
      storage_(platform.storage),
      on_load_(std::move(on_load)),
      owner_{.promote = [this](const GenerationId& id) { promote(id); },
             .on_rest = [this](const GenerationId& id) { onRest(id.ref); },
             .is_in_the_way = std::bind_front(&Generations::isInTheWay, this),
             .on_change = std::move(on_change),
             .access = std::move(access),
             .has_free_turn = std::bind_front(&Generations::isTurnOf, this)} {}

// A parked guest waits for its owner, which may need the turn.
bool Generations::isTurnOf(const Generation& generation) const {
  std::vector<const Lifecycle*> others;
  for (const auto& [id, other] : loaded_)
    if (other.get() != &generation && !other->isParked()) others.push_back(&other->state());
  return hasFreeTurn(generation.state().turn, others, platform_.starts_at_once);
}

Result<InstanceRecord*> Generations::instance(const InstanceRef& ref) const {
  CCTL_CHECK(parseInstanceId(instanceName(ref)));
  if (InstanceRecord* record = storage_.find(ref)) return record;
  return fail(Code::kNotFound, "{} is not there", instanceName(ref));
}

Result<GenerationId> Generations::resolve(GenerationId id) const {
  CCTL_TRY(const InstanceRecord* record, instance(id.ref));
  if (id.generation == 0) id.generation = record->current;
  if (id.generation == 0)
    for (const GenerationRecord& candidate : record->generations)
      if (candidate.prepared) id.generation = candidate.generation;
  if (const GenerationRecord* chosen = storage_.find(id); chosen && chosen->prepared) return id;
  return fail(Code::kNotFound, "{} has no prepared generation{}", instanceName(id.ref),
              id.generation == 0 ? "" : fmt::format(" {}", id.generation));
}

Result<Generation*> Generations::load(const GenerationId& id) {
  if (Generation* loaded = find(id)) return loaded;
  CCTL_TRY(protocol::GenerationSpec spec, storage_.readSpec(id));
  storage_.find(id)->links = forwardedLinks(spec);
  const auto& made = loaded_[id] = std::make_unique<Generation>(platform_, owner_, std::move(spec));
  on_load_(*made);
  return made.get();
}

Generation* Generations::find(const GenerationId& id) const {
  const auto found = loaded_.find(id);
  return found == loaded_.end() ? nullptr : found->second.get();
}

std::vector<Generation*> Generations::of(const InstanceRef& ref) const {
  std::vector<Generation*> found;
  for (auto it = loaded_.lower_bound({ref, 0}); it != loaded_.end() && it->first.ref == ref; ++it)
    found.push_back(it->second.get());
  return found;
}

std::vector<Generation*> Generations::all() const {
  std::vector<Generation*> found;
  for (const auto& [id, generation] : loaded_) found.push_back(generation.get());
  return found;
}

bool Generations::atRest(const InstanceRef& ref) const {
  return std::ranges::all_of(of(ref), [](const Generation* one) { return one->state().atRest(); });
}

bool Generations::isInUse(const InstanceRecord& instance, const GenerationRecord& record) const {
  const GenerationId id{instance.ref, record.generation};
  const Generation* loaded = find(id);
  return record.up || record.generation == instance.current || pinned_.contains(id) ||
         isAboutToStart(instance, record, platform_.loop.clock().wall()) ||
         (loaded && !loaded->state().atRest());
}

// The slot also knows a process that a new supervisor has not adopted yet.
bool Generations::isInTheWay(const GenerationId& id, const protocol::GenerationSpec& spec) const {
  const Generation* loaded = find(id);
  if (!spec.schedule && (loaded ? mayRunTogether(loaded->spec(), spec) : spec.overlaps))
    return false;
  const Phase phase = loaded ? loaded->state().phase : Phase::kStopped;
  return phase == Phase::kPreStart || phase == Phase::kStarting || storage_.find(id)->process ||
         storage_.slot(id.name()) != 0;
}

void Generations::promote(const GenerationId& id) {
  InstanceRecord& instance = *storage_.find(id.ref);
  const GenerationRecord& record = *instance.find(id.generation);
  if (instance.current == id.generation || !record.up) return;
  // An older generation that was restarted or only found again does not displace a newer one.
  const Generation* current = find({id.ref, instance.current});
  if (current && current->hasProcess() && instance.current > id.generation &&
      (instance.remade || record.restarts > 0))
    return;
  // An older one with an unreadable spec would start beside it once its files are repaired.
  for (GenerationRecord& other : instance.generations)
    if (other.generation < id.generation && !find({id.ref, other.generation})) other.up = false;
  makeCurrent(id);
}

void Generations::makeCurrent(const GenerationId& id) {
  if (const Generation* loaded = find(id); loaded && loaded->onlyRestores()) return;
  storage_.find(id.ref)->current = id.generation;
  storage_.touch();
  if (const auto linked = storage_.linkCurrent(id); !linked)
    storage_.journal(eventAbout(id, protocol::EventKind::kFailed,
                                "cannot point `current` at it: " + linked.error().message));
  discardTemporaryFiles(id.ref);
}

// Earlier generations are kept for a rollback, whose start would empty {{tmp_dir}} anyway.
void Generations::discardTemporaryFiles(const InstanceRef& ref) {
  const InstanceRecord& instance = *storage_.find(ref);
  for (const GenerationRecord& record : instance.generations)
    if (!record.process && !isInUse(instance, record))
      storage_.discardTemporaryFiles({ref, record.generation});
}

void Generations::passOnCurrent(InstanceRecord& instance, int back_to) {
  const GenerationRecord* current = instance.find(instance.current);
  if (current && current->up) return;
  for (auto it = instance.generations.rbegin(); it != instance.generations.rend(); ++it)
    if (it->up && it->was_ready) return makeCurrent({instance.ref, it->generation});
  if (const GenerationRecord* before = instance.find(back_to); before && before->prepared)
    makeCurrent({instance.ref, back_to});
}

void Generations::prune(const InstanceRef& ref) {
  std::vector<GenerationId> unused;
  for (const InstanceRecord& instance : storage_.state().instances) {
    size_t rank = instance.generations.size();  // 1: the newest
    for (const GenerationRecord& record : instance.generations) {
      const GenerationId id{instance.ref, record.generation};
      const Generation* loaded = find(id);
      const bool is_old = rank-- >= kKeepGenerations && instance.ref == ref &&
                          record.generation != instance.current &&
                          (!loaded || loaded->state().atRest());
      if (is_old || (!record.prepared && !isInUse(instance, record))) unused.push_back(id);
    }
  }
  for (const GenerationId& id : unused) {
    remove(id);
    if (storage_.find(id.ref)->generations.empty()) storage_.removeInstance(id.ref);
  }
}

void Generations::remove(const GenerationId& id) {
  loaded_.erase(id);
  std::erase_if(storage_.find(id.ref)->generations,
                [&](const GenerationRecord& record) { return record.generation == id.generation; });
  releaseSockets(id.ref);
  storage_.touch();
  storage_.discard(id);
}

void Generations::removeInstance(const InstanceRef& ref) {
  const InstanceRecord* record = storage_.find(ref);
  if (!record) return;  // another request was faster
  while (!record->generations.empty()) remove({ref, record->generations.front().generation});
  storage_.removeInstance(ref);
}

// Clients of an instance at rest are refused instead of kept waiting.
void Generations::onRest(const InstanceRef& ref) {
  if (atRest(ref))
    for (const std::string& name : platform_.sockets.namesOf(ref))
      platform_.sockets.quiet({ref, name});
  releaseSockets(ref);
  discardTemporaryFiles(ref);
}

void Generations::releaseSockets(const InstanceRef& ref) {
  const InstanceRecord& instance = *storage_.find(ref);
  std::set<std::string> used;
  for (const GenerationRecord& record : instance.generations)
    if (isInUse(instance, record)) used.insert(record.sockets.begin(), record.sockets.end());
  for (const std::string& name : platform_.sockets.namesOf(ref))
    if (!used.contains(name)) platform_.sockets.release({ref, name});
}

}  // namespace cctl::shim
