#include "serve/master/keeper_sweep.h"

#include <ranges>
#include <set>

#include "ops/engine/returned_keepers.h"

namespace cctl::serve {

void KeeperSweep::run(const std::shared_ptr<Term>& term) {
  // A command may have missed a host that this master has reached all the time.
  constexpr size_t kMostIdleRuns = 60;
  std::map<HostName, WallTime> up;
  for (const auto cluster = context_.model.snapshot(); const auto& [name, host] : cluster->hosts)
    if (host->state == HostState::kUp) up.emplace(name, host->since);
  if (up == cleared_ && ++idle_runs_ < kMostIdleRuns) return;
  idle_runs_ = 0;
  cleared_.clear();
  MasterOperation operation(context_, term, "clusterctl serve");
  const auto done = ops::clearReturnedKeepers(
      *operation, std::ranges::to<std::set>(std::views::keys(up)), ops::Clearing::kReal);
  if (!done) return;  // the next run tries again
  for (const std::string& line : done->lines) context_.log(line);
  if (done->is_complete) cleared_ = std::move(up);
}

}  // namespace cctl::serve
