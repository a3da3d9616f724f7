// `release prune`: takes away old releases and specs, from the local store and from hosts.
#pragma once

#include <set>
#include <vector>

#include "ops/core/operation.h"

namespace cctl::ops {

struct PruneRequest {
  ServiceName service;
  size_t keep =
      3;  // newest versions of the local store, and newest good ones, that stay in any case
  bool dry_run = false;
  Millis lock_wait{0};
  std::set<std::string> other_clusters{};  // known to have the service, and the same store
};

struct PruneOutcome {
  struct Item {
    std::string where;  // a host, or "local store"
    std::string version;
    uint64_t size = 0;
    std::string kept_by;  // why it stays; empty: removed, or would be
  };
  std::vector<Item> items;  // those that are not kept by rule
  int specs = 0;
  HostErrors missed;  // not pruned, or not wholly; while there are any, neither is the local store
};

// Never what runs anywhere, is good to go back to, or has cores: hosts look themselves, at the
// moment they remove.
// Applications are pruned side by side, and the local store with the last process of each. A
// failure skips the remaining processes of its application, which get the same error.
std::vector<Result<PruneOutcome>> prune(Operation& operation,
                                        const std::vector<PruneRequest>& requests);

}  // namespace cctl::ops
