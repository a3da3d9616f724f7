#include "cli/commands/ingress_deploy.h"

#include "cli/format/failure_summary.h"
#include "ops/commands/roll_out.h"

namespace cctl::cli {

Result<void> deployIngress(Context& context, const ops::RolloutOptions& options) {
  CCTL_TRY(ops::Operation * operation, context.operation());
  const ops::DeployRequest request{options, ServiceName(kIngressService), Version(kSystemVersion)};
  context.progress().phase("deploying the ingress");
  CCTL_TRY(const ops::DeployOutcome outcome,
           ops::deploy(*operation, request).transform(ops::combineOutcomes));
  if (!outcome.error) return {};
  return fail(outcome.error->code, "the ingress was not deployed:\n{}{}",
              failureSummary(outcome.failures, context.globals().verbose > 0),
              outcome.error->message);
}

}  // namespace cctl::cli
