#include "ops/change/resolve_job_settings.h"

#include <algorithm>

#include "model/config/spec.h"
#include "model/core/utf8.h"
#include "model/place/placement.h"
#include "ops/artifacts/privilege.h"
#include "ops/checkout/job_settings.h"

namespace cctl::ops {
namespace {

Result<void> refuseOperatorEdits(const std::vector<std::string>& keys, const char* compared_with) {
  if (keys.empty()) return {};
  return fail(Code::kStalePlan,
              "this job's settings differ from {} in `{}`, which only an operator can change",
              compared_with, printable(fmt::format("{}", fmt::join(keys, "`, `")), 500));
}

Result<void> checkJobInventory(const Inventory& own, const JobSettings& job) {
  if (job.cluster != own.cluster)
    return fail(Code::kUsage,
                "this job's inventory is for the cluster {}, but its master serves {}; choose the "
                "inventory with -i",
                printable(job.cluster), own.cluster);
  if (own.require_committed && (!job.commit || job.commit->uncommitted))
    return fail(Code::kRefused,
                "`require_committed` refuses this job's inventory, which has uncommitted changes");
  return {};
}

// What the manifest takes from other files must be as in the job's commit too.
Result<void> checkSharedInputsAgree(const Inventory& merged, const ServiceName& name,
                                    const JobCheckout& job) {
  std::vector<std::string> keys;
  for (const auto& one : jobSettingsOf(merged, merged.applicationOf(name)).variables)
    if (std::ranges::count(job.settings->variables, one) == 0) keys.push_back("vars." + one.first);
  CCTL_CHECK(refuseOperatorEdits(keys, "the masters'"));
  if (job.manifest.empty() || job.manifest == manifestDigest(merged, name)) return {};
  return fail(Code::kStalePlan,
              "this job has another `backups` in cluster.yaml, or another `user` for the owner of "
              "its data, which only an operator can change");
}

// It includes the processes that the command skips, because the masters keep the whole manifest.
Result<void> checkNoProcessIsPrivileged(Operation& operation, const Inventory& merged,
                                        const ServiceName& application) {
  for (const ServiceName& process : merged.processesOf(application)) {
    const Manifest& manifest = merged.services.at(process);
    const std::vector<HostName> names = eligibleHosts(merged, manifest);
    operation.fleet.begin(names, Need::kShim);
    const std::vector<HostConnection*> hosts = connectedOf(operation.fleet, names);
    if (const std::string privilege =
            privilegeOf(manifest, shimUsersOf({hosts.begin(), hosts.end()}));
        !privilege.empty())
      return fail(Code::kRefused, "{} {}, so its settings need a token with --allow-privileged",
                  process, privilege);
  }
  return {};
}

// Deployed settings that overrule the masters' manifest are an operator's last word.
Result<Inventory> mergeWithinRules(const Inventory& own,
                                   const std::vector<WantedService>& processes,
                                   AdmittedSettings& settings) {
  CCTL_CHECK(
      refuseOperatorEdits(findOperatorEdits(serviceFilesOf(own, settings.application).manifest,
                                            settings.job.files.manifest),
                          own.bundle.empty() ? "the master's checkout" : "the masters'"));
  settings.grants = grantsOf(own, settings.application);
  for (const WantedService& one : processes) {
    if (!one.overruled) continue;
    CCTL_CHECK(refuseOperatorEdits(
        findOperatorEdits(one.manifest().source, own.services.at(one.service).source),
        "the deployed ones"));
    if (one.overruled->mark.rolled_back.empty())
      settings.limitGrant(one.service, valuesUsedBy(*one.inventory, one.manifest()).names);
  }
  return withJobSettings(own, settings);
}

Result<void> takeJobSettings(Operation& operation, const ServiceName& name, const JobCheckout& job,
                             std::vector<WantedService>& processes) {
  const Inventory& own = operation.inventory();
  const ServiceName application = own.applicationOf(name);

  CCTL_CHECK(checkJobInventory(own, *job.settings));
  const auto settings =
      std::make_shared<AdmittedSettings>(AdmittedSettings{application, *job.settings});
  const auto merged = std::make_shared<Inventory>();
  CCTL_TRY(*merged, mergeWithinRules(own, processes, *settings));
  CCTL_CHECK(checkSharedInputsAgree(*merged, name, job));
  Inventory unedited = withPins(own, application);
  if (serviceFilesOf(*merged, application) == serviceFilesOf(unedited, application) &&
      std::ranges::none_of(processes, [](const auto& one) { return one.overruled.has_value(); })) {
    // Any deploy token may deploy the masters' own settings, in their own spelling.
    settings->job.files = serviceFilesOf(unedited, application);
    *merged = std::move(unedited);
  } else {
    CCTL_CHECK(checkTakesSettings(own, application));
    if (!job.allows_privileged)
      CCTL_CHECK(checkNoProcessIsPrivileged(operation, *merged, application));
  }
  for (WantedService& one : processes) {
    one.inventory = merged;
    one.from_job = settings;
    one.overruled.reset();
    one.keeps_variables = false;
  }
  return {};
}

}  // namespace

Result<void> admitJobSettings(Operation& operation, const ServiceName& name, const JobCheckout& job,
                              std::vector<WantedService>& processes) {
  const Result<void> taken = takeJobSettings(operation, name, job, processes);
  if (taken) return {};
  const Code code = taken.error().code;
  const bool needs_operator = code == Code::kStalePlan || code == Code::kRefused;
  return fail(code, "{}: nothing was changed: {}{}", name, taken.error().message,
              needs_operator ? "; " + adviceToDeploy(processes.front()) : "");
}

}  // namespace cctl::ops
