// How many instances a deploy, a rollback, a restart or a reload changes at a time. Pure.
//
// 1. `--batch`, or else `upgrade.batch`, gives the size of every batch.
// 2. Without both, the first batch is one instance. Later ones are 25% of the instances if they
//    start first, and 10% if they stop first. Restarts and reloads count as stopping first.
// 3. Such a batch that starts first has at most a quarter of a host's instances, and at least one,
//    because their old processes still run.
// 4. Instances that are not interchangeable change one at a time; see mayGrowBatches().
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "model/config/inventory.h"
#include "model/place/placement.h"

namespace cctl {

[[nodiscard]] Result<Batch> parseBatch(std::string_view text);

// False with `upgrade.batch`, `stateful`, `data_of`, lasting files, `peers`, a primary or
// `vars_for.instances`, and for the built-in services.
bool mayGrowBatches(const Manifest& manifest, const std::map<std::string, Template>& templates);

struct BatchRule {
  std::optional<Batch> given{};  // on the command line
  bool grows = false;            // by mayGrowBatches()

  bool beginsWithOne() const { return grows && !given; }
  // Of the batches after the first.
  size_t sizeFor(const Manifest& manifest, size_t instances, UpgradeOrder order) const;
  // The most surplus processes on each host. Empty: there is no limit.
  std::map<HostName, size_t> mostByHost(const Placement& placement) const;
};

}  // namespace cctl
