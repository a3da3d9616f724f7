// The generations of this host: loads and removes them, and keeps track of each instance's current
// one.
#pragma once

#include <map>
#include <memory>
#include <set>

#include "shim/supervise/generation.h"

namespace cctl::shim {

class Generations {
 public:
  // `platform` must outlive it. `on_load` runs before anything else can use a generation.
  Generations(const Platform& platform, std::function<void(Generation&)> on_load,
              std::function<void(const Generation&)> on_change,
              std::function<DataAccess(const protocol::GenerationSpec&)> access);

  // kBadInput or kNotFound.
  [[nodiscard]] Result<InstanceRecord*> instance(const protocol::InstanceRef& ref) const;
  // Generation 0 means the current one, or else the newest that was prepared.
  [[nodiscard]] Result<GenerationId> resolve(GenerationId id) const;
  // Reads its spec, unless it is loaded already. It must have a record.
  [[nodiscard]] Result<Generation*> load(const GenerationId& id);
  // These return only what is loaded.
  Generation* find(const GenerationId& id) const;
  std::vector<Generation*> of(const protocol::InstanceRef& ref) const;
  std::vector<Generation*> all() const;

  bool atRest(const protocol::InstanceRef& ref) const;
  // It runs, is about to, or is what a boot starts.
  bool isInUse(const InstanceRecord& instance, const GenerationRecord& record) const;
  // A generation is also in use while its `check` or `reload` runs.
  void pin(const GenerationId& id) { pinned_.insert(id); }
  void unpin(const GenerationId& id) { pinned_.erase(id); }

  // After a rollback has stopped the current generation, an older one that still runs becomes
  // current, or else `back_to`.
  void passOnCurrent(InstanceRecord& instance, int back_to);
  // Removes the instance's old generations, and all that were allocated and never prepared.
  void prune(const protocol::InstanceRef& ref);
  // It must be at rest.
  void removeInstance(const protocol::InstanceRef& ref);
  void remove(const GenerationId& id);
  void discardTemporaryFiles(const protocol::InstanceRef& ref);
  // Closes the listening sockets that no generation in use has.
  void releaseSockets(const protocol::InstanceRef& ref);

 private:
  bool isInTheWay(const GenerationId& id, const protocol::GenerationSpec& spec) const;
  bool isTurnOf(const Generation& generation) const;
  void promote(const GenerationId& id);
  void makeCurrent(const GenerationId& id);
  void onRest(const protocol::InstanceRef& ref);

  const Platform& platform_;
  Storage& storage_;
  const std::function<void(Generation&)> on_load_;
  const Generation::Owner owner_;
  std::map<GenerationId, std::unique_ptr<Generation>> loaded_;
  std::set<GenerationId> pinned_;
};

}  // namespace cctl::shim
