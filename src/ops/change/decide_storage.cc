#include "ops/change/decide_storage.h"

#include "ops/plan/storage_warnings.h"

namespace cctl::ops {

std::vector<Objection> warnOfStorage(const CheckInput& input) {
  const WantedService& wanted = input.wanted;
  std::vector<Objection> warnings;
  const auto warn = [&](std::string text) {
    if (!text.empty())
      warnings.push_back(
          {Severity::kWarning, wanted.service.str(), {Code::kError, std::move(text)}});
  };
  if (wanted.goal == Goal::kRollOut && wanted.from_checkout)
    warn(inheritedStorageWarning(*wanted.inventory, wanted.manifest()));
  if (!input.seen.plan) return warnings;
  const Planned& planned = input.seen.plan->planned;
  if (input.plan.isGone()) warn(removedDataWarning(planned.snapshot));
  if (wanted.goal == Goal::kRollOut) warn(majorityWarning(planned));
  for (const ServiceName& former : input.seen.plan->possible_former_names)
    warn(fmt::format(
        "starts without the data of {0}, which has left the inventory; if that is its old name, "
        "first run 'clusterctl data export {0}/0', and 'clusterctl data import {1}/0'",
        former, wanted.service));
  return warnings;
}

}  // namespace cctl::ops
