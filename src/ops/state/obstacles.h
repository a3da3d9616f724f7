// The register `obstacles`: what keeps the leader from failing over. Only the leader can find that
// out, so it stores it for `status` and for the other masters.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "model/core/names.h"
#include "registry/register.h"

namespace cctl::ops {

constexpr char kObstaclesKey[] = "obstacles";

struct FailoverObstacle {
  enum class Kind {
    kFailedFailover,  // of the instance `index`, which is still placed on `host`
    kMissingSpec,     // no reachable host has the deployed spec
    kUnreadableSpec,
    kUnstaged,  // `host` could not be given the release or the secrets
    // What witnesses have found of an instance whose host has no heartbeat, but is not down.
    kUnanswered,
    kUnansweredBraked,  // and too many hosts are unheard for a failover
    kAnswering,
    kUnverified,  // their failures may be those of a firewall
  };
  Kind kind = Kind::kFailedFailover;
  std::string service{};
  int index = -1;  // -1: not about an instance
  std::string host{};
  std::string why{};
  WallTime since{};

  bool isFromWitnesses() const { return kind >= Kind::kUnanswered; }
  bool operator==(const FailoverObstacle&) const = default;
};
using Obstacles = std::vector<FailoverObstacle>;

// Null unless the failover of such an instance off this host has failed. Without an index, any
// instance of the service counts.
const FailoverObstacle* findFailedFailover(const Obstacles& obstacles, std::string_view service,
                                           std::string_view host, std::optional<int> index = {});

// Empty unless the leader of this term has stored them.
[[nodiscard]] Result<Obstacles> readObstacles(registry::Registers& registers, uint64_t term);
// Stores the first 200.
[[nodiscard]] Result<void> writeObstacles(registry::Registers& registers, uint64_t term,
                                          Obstacles obstacles);

}  // namespace cctl::ops
