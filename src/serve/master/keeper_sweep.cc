#include "serve/master/keeper_sweep.h"

#include <fmt/ranges.h>

#include <ranges>
#include <set>

#include "ops/engine/returned_keepers.h"

namespace cctl::serve {

void KeeperSweep::run(const std::shared_ptr<Term>& term) {
  constexpr size_t kMostIdleRuns = 60;
  const auto cluster = context_.model.snapshot();
  std::map<HostName, WallTime> up;
  for (const auto& [name, host] : cluster->hosts)
    if (host->state == HostState::kUp) up.emplace(name, host->since);
  // A command may have missed a host that this master has reached all the time.
  std::string services;
  for (const auto& [name, view] : cluster->services)
    services += fmt::format("{} {} {}\n", name, view->desired.spec_digest,
                            fmt::join(std::views::values(view->desired.placement), " "));
  if (up == cleared_ && services == services_ && ++idle_runs_ < kMostIdleRuns) return;
  services_ = std::move(services);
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
