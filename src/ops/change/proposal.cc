#include "ops/change/proposal.h"

#include <algorithm>

#include "ops/advice/refusals.h"

namespace cctl::ops {

Error Objection::withAdvice() const {
  Error whole = error;
  if (next) whole.message += fmt::format("; '{}' {}", next->command, next->label);
  return whole;
}

bool Proposal::changesInstances() const {
  return std::ranges::any_of(
      services, [](const ServicePlan& one) { return one.isGone() || !one.plan.empty(); });
}

bool Proposal::hasRemovals() const {
  return std::ranges::any_of(services, [](const ServicePlan& one) {
    return one.isGone() ||
           std::ranges::count(one.changes(), ChangeKind::kRemove, &PlannedChange::kind) > 0;
  });
}

Result<void> acceptProposal(const Operation& operation, const Proposal& proposal, Severity least) {
  Refusals refusals;
  for (const Objection& one : proposal.objections)
    if (one.severity >= least)
      refusals.add(fail(one.withAdvice()));
    else if (one.severity == Severity::kWarning)
      operation.warnOnce(one.subject, one.withAdvice().message);
  if (refusals.result()) return {};
  for (const Objection& one : proposal.objections)
    if (one.severity != Severity::kWarning) refusals.add(fail(one.withAdvice()));
  return refusals.result();
}

}  // namespace cctl::ops
