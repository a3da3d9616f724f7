// Turns the new entries of the services' histories into the events `deploy` and `deploy-failed`.
#pragma once

#include "ops/state/history.h"
#include "serve/core/cluster_model.h"

namespace cctl::serve {

// Pure. nullopt for an entry that is no deploy or rollback.
std::optional<ClusterEvent> deployEventOf(const ops::HistoryEntry& entry);

class DeployEvents {
 public:
  // Reads nothing unless a target wants these events. It may return an event again, and the
  // ledger drops that. A failed read is repeated by the next call.
  std::vector<ClusterEvent> poll(registry::Registers& registers, const Inventory& inventory,
                                 WallTime now);

 private:
  std::map<ServiceName, uint64_t> next_;  // the number of the first entry that was not read
};

}  // namespace cctl::serve
