// Where an instance goes when it leaves its host: by a move, by a failover, or on its way back.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "model/place/rules.h"

namespace cctl {

// For the functions up to movesTowards(), the input's occupancy says where the service is now.

// kRefused, with the reasons and what to do, if no other host can take the instance.
[[nodiscard]] Result<HostChoice> findNewHost(PlaceInput input, const Placed& placed);
// kRefused, with the reason, unless the instance may go to that host and would stay there.
[[nodiscard]] Result<void> checkNewHost(const PlaceInput& input, const Placed& placed,
                                        const HostName& to);

struct ReturnRules {
  std::set<int> staying{};    // the indexes of instances that must not move
  std::set<int> returning{};  // and of those that were on the host before
};
// The moves to a host that was away. Instances that were there return unless that spreads the
// service worse, or the host would be overcommitted and fuller than the one that they leave. Others
// follow, from the fullest host first, while the host has room and that spreads the service better.
std::vector<Move> movesTowards(const PlaceInput& input, const HostName& to,
                               const ReturnRules& rules = {});

struct FailoverTargets {
  std::vector<HostChoice> choices{};  // in the order of the lost instances
  std::vector<Move> moves{};          // the same
  Placement stuck{};                  // no host can take them
  std::string why_stuck{};
};
// `lost` is a part of `placement`.
FailoverTargets chooseFailoverTargets(PlaceInput input, const Placement& placement,
                                      const Placement& lost);

}  // namespace cctl
