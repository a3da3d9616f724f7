#include "cli/commands/after_failure.h"

#include <set>

#include "cli/format/failure_summary.h"
#include "ops/serving_checks/peers.h"

namespace cctl::cli {

std::string describeAfterFailure(const ops::Operation& operation,
                                 const std::vector<ops::InstanceFailure>& failures,
                                 const std::vector<HostName>& skipped, FailedInstances fate) {
  if (failures.empty() || operation.isCancelled()) return "";
  std::set<HostName> given_up(skipped.begin(), skipped.end());
  std::set<ServiceName> services;
  for (const ops::InstanceFailure& one : failures) {
    if (one.unreachable) given_up.insert(one.host);
    const Manifest* manifest = operation.inventory().findService(one.id.service);
    if (manifest != nullptr && !manifest->isJob()) services.insert(one.id.service);
  }
  const ops::InstanceFailure& first = mainFailure(failures);
  std::string text = fate == FailedInstances::kStay || first.cause.code == Code::kNoSpace
                         ? nextStepAfter(first, true)
                         : examineHostText(first.host);
  for (const ServiceName& service : services)
    if (const auto peers = ops::observePeers(operation, service, given_up))
      text += servingText(service, peers->servingByVersion());
  return text;
}

}  // namespace cctl::cli
