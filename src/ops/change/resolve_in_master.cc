#include "ops/change/resolve_in_master.h"

#include <algorithm>

#include "model/config/spec.h"
#include "ops/artifacts/specs.h"
#include "ops/checkout/inventory_commit.h"
#include "ops/checkout/settings_marks.h"
#include "ops/state/open_change.h"

namespace cctl::ops {
namespace {

Result<bool> remainsRetired(Operation& operation, const ServiceName& service,
                            const Desired& desired, const std::string& sending) {
  if (!desired.spec_digest.empty() || (isOpen(desired) && !desired.isRetired())) return false;
  CCTL_TRY(const bool stays, staysRetired(operation.registers, service));
  if (stays || operation.inventory().bundle.empty()) return stays;
  return wasRetiredAfter(operation.registers, service, sending);
}

// A master in the foreground never gets the files of a job. For the next job that brings its own,
// that makes no difference.
Result<bool> lacksNewerManifest(Operation& operation, const JobCheckout& job,
                                const WantedService& wanted) {
  const ServiceName application = wanted.inventory->applicationOf(wanted.service);
  CCTL_TRY(const JobFiles files, compareWithLastJob(operation, *wanted.inventory, application));
  return files == JobFiles::kReplaced ? !job.settings : hasMissedManifest(operation, application);
}

Result<void> keepNewerSettings(Operation& operation, const Desired& desired,
                               const std::string& sending, const JobCheckout& job,
                               const std::function<bool()>& job_has_them, WantedService& wanted) {
  const RolloutTarget decided = decidedSpec(desired);
  if (decided.spec.empty() || hasSettingsOf(*wanted.inventory, wanted.manifest(), decided))
    return {};
  const ServiceName application = wanted.inventory->applicationOf(wanted.service);
  auto mark = findOverruling(*wanted.inventory, wanted.manifest(), desired, sending);
  if (mark && wasLeftWithVersion(*wanted.inventory, wanted.manifest(), *mark) && !job_has_them())
    mark.reset();
  if (!mark) {
    CCTL_TRY(const bool has_missed, lacksNewerManifest(operation, job, wanted));
    if (!has_missed) return {};
    mark = desired.settings;
  }
  CCTL_TRY(Spec spec, fetchSpec(operation, wanted.service, decided.spec,
                                hostsToAsk(operation.inventory(), desired)));
  wanted.keeps_variables = mark->rolled_back.empty();
  wanted.stateful |= spec.manifest.stateful;
  wanted.overruled = WantedService::Overruled{wanted.inventory, *mark};
  wanted.inventory =
      std::make_shared<const Inventory>(withSpec(*wanted.inventory, std::move(spec)));
  if (job.settings) return {};
  operation.warnOnce(
      application.str(),
      fmt::format("keeps its deployed settings, because the masters' manifest {}; 'clusterctl "
                  "apply {}' over SSH puts a manifest into effect",
                  mark->rolled_back.empty() ? "is older" : "was rolled back", application));
  return {};
}

using SpecsOf = std::function<std::vector<GoodSpec>(const Desired&)>;

// The last of the application's specs with which its manifest has this digest.
std::optional<GoodSpec> findSpecOfManifest(Operation& operation, const ServiceName& name,
                                           const std::string& digest, const SpecsOf& specs_of) {
  const Inventory& now = operation.inventory();
  std::map<std::string, Inventory> by_version;
  std::optional<GoodSpec> found;
  for (const ServiceName& process : now.processesOf(name)) {
    const Desired desired = readDesired(operation.registers, process).value_or(Desired());
    for (const GoodSpec& one : specs_of(desired)) {
      Result<Spec> spec = fetchSpec(operation, process, one.spec, hostsToAsk(now, desired));
      if (!spec) continue;
      Inventory& then = by_version.try_emplace(one.version, now).first->second;
      then = withSpec(then, std::move(*spec));
      if (manifestDigest(then, name) == digest) found = one;
    }
  }
  return found;
}

bool isDeployedManifest(Operation& operation, const ServiceName& name, const std::string& digest) {
  const auto decided_spec = [](const Desired& desired) {
    const RolloutTarget decided = decidedSpec(desired);
    return std::vector<GoodSpec>(decided.spec.empty() ? 0 : 1, {decided.version, decided.spec});
  };
  return !digest.empty() && digest != manifestDigest(operation.inventory(), name) &&
         findSpecOfManifest(operation, name, digest, decided_spec);
}

// The masters' manifest may have been reverted since.
bool wasRolledBack(Operation& operation, const ServiceName& name, const std::string& digest) {
  const auto left_specs = [](const Desired& desired) {
    std::vector<GoodSpec> specs;
    for (const auto& [left, version] : desired.settings.rolled_back) {
      specs.emplace_back().spec = left;
      specs.back().version = version;
    }
    return specs;
  };
  return findSpecOfManifest(operation, name, digest, left_specs).has_value();
}

// Whether a later commit returns to earlier settings, and does not just lack an unmerged hotfix.
// The masters' commit is no such hotfix if its code was deployed, or if it predates the job's
// settings.
bool returnsToSettings(Operation& operation, const ServiceName& name, const std::string& digest,
                       const std::optional<GitCommit>& job) {
  const Result<GitCommit>& own = inventoryCommit(operation);
  if (!job || !own || own->uncommitted || job->at <= own->at) return false;
  const CommitLog log =
      readCommits(operation.registers, operation.inventory().processesOf(name).front())
          .value_or(CommitLog());
  for (const DeployCommits& one : log.deploys)
    if (one.source && one.source->id == own->id) return true;
  const auto oldest = findSpecOfManifest(operation, name, digest, &Desired::good);
  return oldest && oldest->at > own->at + std::chrono::seconds(1);
}

}  // namespace

Result<void> heedOperators(Operation& operation, const ServiceName& name, const JobCheckout& job,
                           std::vector<WantedService>& processes) {
  const ServiceName application = operation.inventory().applicationOf(processes.front().service);
  const Version version = processes.front().version;
  operation.fleet.begin(operation.inventory().registry_hosts, Need::kShim);
  CCTL_TRY(const std::string sending, sendingMark(operation, application));
  const auto job_has_them = [&] { return isDeployedManifest(operation, name, job.manifest); };
  std::vector<WantedService> retired;
  for (WantedService& one : std::exchange(processes, {})) {
    CCTL_TRY(const Desired desired, readDesired(operation.registers, one.service));
    CCTL_TRY(const bool is_retired, remainsRetired(operation, one.service, desired, sending));
    if (!is_retired)
      CCTL_CHECK(keepNewerSettings(operation, desired, sending, job, job_has_them, one));
    (is_retired ? retired : processes).push_back(std::move(one));
  }
  for (const WantedService& one : retired) {
    if (processes.empty())
      return fail(
          Code::kRefused,
          "nothing was changed: {} was retired; 'clusterctl deploy {} {}' over SSH brings it back; "
          "use `stop` for a service that a pipeline should start again",
          one.service, application, version);
    if (one.hasHooks())
      return fail(Code::kRefused,
                  "nothing was changed: {} was retired, and would run the hooks; remove it from "
                  "the manifest, and run 'clusterctl apply {}' over SSH",
                  one.service, application);
    if (operation.reported->isNew("retired " + one.service.str()))
      operation.events.phase(fmt::format("{} stays retired", one.service));
  }
  return {};
}

Result<void> checkJobManifest(Operation& operation, const ServiceName& name, const JobCheckout& job,
                              const std::vector<WantedService>& processes) {
  const std::string& digest = job.manifest;
  const std::string& variables = job.variables;
  if (digest.empty()) return {};
  const ServiceName application = operation.inventory().applicationOf(name);
  const bool is_strict = processes.front().options.version_only;
  const auto refuse = [&](const char* what, const char* or_else) {
    return fail(Code::kStalePlan, "{}: nothing was changed: this job's manifest has {}; {}{}", name,
                what, adviceToDeploy(processes.front()), or_else);
  };
  if (job.may_send_settings && !is_strict &&
      digest != manifestDigest(*processes.front().inventory, name))
    return refuse("settings that its clusterctl has not sent",
                  ", or give the job clusterctl 0.8.0 or newer");
  for (const WantedService& one : processes)
    if (is_strict && one.overruled && !one.overruled->mark.rolled_back.empty() &&
        digest == manifestDigest(*one.overruled->inventory, name))
      return refuse("settings that were rolled back", ", or revert them");
  if (digest == manifestDigest(*processes.front().inventory, name)) {
    if (!is_strict || variables.empty() ||
        variables == variablesDigest(*processes.front().inventory, name))
      return {};
    CCTL_TRY(const bool are_known, wereVariablesSent(operation, name, variables));
    if (are_known) return {};
    return refuse("a value of `vars` that the masters have never had", "");
  }
  if (is_strict && wasRolledBack(operation, name, digest))
    return refuse("settings that were rolled back", ", or revert them");
  CCTL_TRY(const bool is_known, wasManifestSent(operation, name, digest));
  if (is_strict && !is_known) return refuse("an edit that the masters have never had", "");
  if (is_strict && !processes.front().overruled &&
      returnsToSettings(operation, name, digest, processes.front().options.source_commit))
    return refuse("settings that the masters no longer have", "");
  if (!is_known ||
      std::ranges::none_of(processes, [](const auto& one) { return one.overruled.has_value(); }))
    operation.warnOnce(
        name.str(),
        fmt::format("the manifest or a template in this job's inventory differs from the masters', "
                    "and is not deployed; 'clusterctl apply {}' over SSH puts it into effect, and "
                    "so does a job whose token has --settings",
                    application));
  return {};
}

}  // namespace cctl::ops
