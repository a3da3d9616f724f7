#include "cli/commands/other_inputs.h"

#include "cli/repository/commit_build.h"
#include "model/render/secret_uses.h"
#include "ops/commands/install_masters.h"
#include "ops/state/master_record.h"
#include "serve/alerts/alert_targets.h"

namespace cctl::cli {
namespace {

bool applyAlertSecrets(ops::Operation& operation, bool dry_run) {
  if (neededAlertSecrets(operation.inventory()).empty()) return false;
  operation.fleet.begin(operation.inventory().serve.hosts, ops::Need::kShim);
  const Result<SecretValues> stored = serve::loadAlertSecrets(operation.fleet);
  if (!stored &&
      ops::readMasterRecord(operation.registers).value_or(ops::MasterRecord()).keys.empty())
    return false;
  const Result<SecretValues> values = serve::resolveAlertSecrets(operation);
  // Not every operator can read those sources.
  if (stored && (!values || *values == *stored)) return false;
  const Result<void> done = values.and_then([&](const SecretValues& all) {
    return dry_run ? Result<void>() : serve::storeAlertSecrets(operation, all);
  });
  if (done)
    operation.events.phase(fmt::format("the masters {} the new secrets of the webhooks",
                                       dry_run ? "would get" : "have got"));
  else
    operation.warnOnce("",
                       done.error().message +
                           "; the masters need that secret, which 'clusterctl alerts test' stores");
  return true;
}

}  // namespace

void storeMissingAlertSecrets(Context& context) {
  if (context.inMaster() || context.globals().dry_run || context.cancel().cancelled()) return;
  const Result<ops::Operation*> found = context.operation();
  if (!found || neededAlertSecrets((*found)->inventory()).empty()) return;
  ops::Operation& operation = **found;
  operation.fleet.begin(operation.inventory().serve.hosts, ops::Need::kShim);
  if (serve::loadAlertSecrets(operation.fleet)) return;
  const Result<SecretValues> values = serve::resolveAlertSecrets(operation);
  if (!values) return;  // not every operator can read those sources
  if (const Result<void> stored = serve::storeAlertSecrets(operation, *values); !stored)
    operation.warnOnce("", stored.error().message);
}

Result<bool> applyOtherInputs(Context& context, const ops::Proposal& plan, bool is_whole,
                              bool dry_run) {
  if (context.inMaster() || context.cancel().cancelled()) return false;
  CCTL_TRY(ops::Operation * operation, context.operation());
  bool has_edits = false;
  for (const ops::ServicePlan& one : plan.services) {
    if (one.names_version ||
        !hasOtherBuildSettings(operation->inventory(), one.service, one.version, context.cancel()))
      continue;
    const ServiceName name = operation->inventory().applicationOf(one.service);
    operation->warnOnce(name.str(), fmt::format("the edit of `build` or of a bundler's variable "
                                                "takes effect only with 'clusterctl deploy {}'",
                                                name));
    has_edits = true;
  }
  if (!is_whole) {
    storeMissingAlertSecrets(context);
    return has_edits;
  }
  if (ops::needsNewInstall(*operation).value_or(false)) {
    operation->warnOnce("",
                        "the edit of `serve` or of its certificate takes effect only with "
                        "'clusterctl serve --install'");
    has_edits = true;
  }
  has_edits |= applyAlertSecrets(*operation, dry_run);
  storeMissingAlertSecrets(context);
  return has_edits;
}

}  // namespace cctl::cli
