#include "ops/change/origin.h"

#include "model/config/rollback_spec.h"
#include "model/config/spec_difference.h"
#include "model/render/bundler_env.h"
#include "ops/artifacts/source_commit.h"
#include "ops/artifacts/specs.h"
#include "ops/change/other_commit.h"
#include "ops/checkout/inventory_commit.h"
#include "ops/checkout/job_settings.h"
#include "ops/core/observe.h"
#include "ops/state/history.h"
#include "ops/state/release_order.h"

namespace cctl::ops {
namespace {

using Texts = std::vector<std::string>;

struct SpecPair {
  Spec deployed;
  Spec desired;
};

// Nullopt if the two differ at most in their version. It asks the hosts only after an edit.
Result<std::optional<SpecPair>> fetchEditedSpecs(Operation& operation, const Intent& intent,
                                                 const Desired& desired,
                                                 const std::vector<HostName>& hosts) {
  if (isSpecOf(*intent.setting.inventory, intent.manifest(), Version(desired.version),
               desired.spec_digest))
    return std::nullopt;
  CCTL_TRY(Spec before, fetchSpec(operation, intent.service(), desired.spec_digest, hosts));
  CCTL_TRY(Spec after, parseSpec(intent.setting.spec()));
  return SpecPair{std::move(before), std::move(after)};
}

std::optional<GitCommit> sourceCommitOf(const WantedService& wanted) {
  if (wanted.options.source_commit) return wanted.options.source_commit;
  if (wanted.release->on_hosts) return wanted.release->on_hosts->source_commit;
  if (!wanted.release->store) return std::nullopt;
  return readSourceCommit(*wanted.release->store, wanted.release->asStored());
}

}  // namespace

Result<Texts> changesBesideVersion(Operation& operation, const WantedService& wanted,
                                   const Intent& intent) {
  const ServiceName& service = intent.service();
  const Inventory& inventory = *wanted.inventory;
  CCTL_TRY(const Desired desired, readDesired(operation.registers, service));
  if (desired.spec_digest.empty()) return Texts();
  CCTL_TRY(const auto edited,
           fetchEditedSpecs(operation, intent, desired, hostsToAsk(inventory, desired)));
  if (edited && wanted.from_job) return differingSettings(edited->deployed, edited->desired);
  if (edited) return describeSettingChanges(edited->deployed, edited->desired);
  // New defaults are no edit.
  const std::optional<Spec> older = specWithOldDefaults(
      inventory, wanted.manifest(), Version(desired.version), desired.spec_digest);
  RunSetting setting{&inventory, older ? &older->manifest : &wanted.manifest(),
                     Version(desired.version), "", intent.setting.context};
  // The same spec can still render differently: variables and hosts are not part of it.
  CCTL_TRY(const auto digest, readReleaseDigest(operation.registers, service, setting.version));
  setting.release_digest = digest.value_or("");
  CCTL_TRY(const EndpointsByService endpoints,
           endpointsFor(operation.registers, wanted.manifest()));
  CCTL_TRY(const Snapshot snapshot, observeService(operation, service, intent.hosts));
  std::vector<ObservedInstance> observed = snapshot.generations();
  std::erase_if(observed, [&](const auto& one) { return one.version != setting.version; });
  CCTL_CHECK(compareWithToday(operation, setting, endpoints, observed));
  std::set<std::string> reasons;
  for (const ObservedInstance& one : observed)
    if (!older || !one.difference.isUpdate())
      reasons.insert(one.difference.reasons.begin(), one.difference.reasons.end());
  Texts changes(reasons.begin(), reasons.end());
  if (intent.instances.size() < desired.placement.size())
    changes.push_back(fmt::format("{} instances instead of {}", intent.instances.size(),
                                  desired.placement.size()));
  return changes;
}

BundledValues findForeignValues(Operation& operation, const WantedService& wanted,
                                const Desired& desired) {
  const std::string& version = wanted.version.str();
  BundledValues built = sourceCommitOf(wanted).value_or(GitCommit()).bundled;
  if (built.digests.empty() || std::ranges::count(desired.good, version, &GoodSpec::version) > 0)
    return {};
  auto own = bundlerDigestsOf(*wanted.inventory, wanted.service);
  std::erase_if(built.digests, [&](const auto& one) { return own[one.first] == one.second; });
  if (built.digests.empty()) return {};
  for (const ServiceName& process :
       wanted.inventory->processesOf(wanted.inventory->applicationOf(wanted.service)))
    if (const auto history = readHistory(operation.registers, process, kHistoryKept))
      for (const HistoryEntry& one : history->entries)
        if (one.change.to == version && one.end.ending == Ending::kDone) return {};
  return built;
}

static SpecEdit compareSpecs(Operation& operation, const Intent& intent, const Desired& desired) {
  const RunSetting& setting = intent.setting;
  if (intent.isMove() || desired.spec_digest.empty()) return {.is_undoable = !desired.good.empty()};
  std::vector<HostName> hosts = intent.hosts;
  hosts.append_range(operation.inventory().registry_hosts);
  const auto edited = fetchEditedSpecs(operation, intent, desired, hosts);
  if (!edited) return {};
  if (!*edited) return {.is_undoable = setting.version.str() != desired.version};
  const auto& [before, after] = **edited;
  return {differingSettings(before, after), !runsTheSame(before, after),
          editedSettings(before, after)};
}

SpecEdit findSpecEdit(Operation& operation, const Intent& intent, const Desired& desired) {
  SpecEdit edit = compareSpecs(operation, intent, desired);
  edit.spec = intent.setting.digest();
  return edit;
}

bool hasJobEdits(const Operation& operation, const WantedService& wanted, const SpecEdit& edit) {
  return (wanted.from_job || !operation.identity.pipeline.empty()) && !edit.values.empty();
}

void recordDeployCommits(Operation& operation, const WantedService& wanted, const Desired& desired,
                         const std::string& operation_id, const SpecEdit& edit) {
  DeployCommits commits{.operation = operation_id,
                        .version = wanted.version.str(),
                        .settings = edit.settings,
                        .procfile = wanted.options.procfile.lines,
                        .spec = edit.spec};
  if (hasJobEdits(operation, wanted, edit)) {
    commits.job_from = desired.version;
    commits.job_edits = digestsOfJobEdits(operation, edit.values);
  }
  if (wanted.from_checkout) {
    commits.source = sourceCommitOf(wanted);
    if (wanted.from_job)
      commits.inventory = wanted.from_job->job.commit;
    else if (const Result<GitCommit>& own = inventoryCommit(operation))
      commits.inventory = *own;
  }
  if (!commits.inventory && !commits.source && commits.settings.empty()) return;
  if (const auto recorded = recordCommits(operation.registers, wanted.service, commits); !recorded)
    operation.events.warning(wanted.service.str(),
                             "its commits were not recorded: " + recorded.error().message);
}

void recordDeployedSecrets(Operation& operation, const WantedService& wanted,
                           const Planned& planned) {
  if (!wanted.from_checkout) return;
  if (const auto recorded =
          recordSecrets(operation, wanted.service, planned.intent.setting.context->secrets);
      !recorded)
    operation.events.warning(
        wanted.service.str(),
        "a return to its previous secrets will not be noticed: " + recorded.error().message);
}

Result<bool> isOlderThanDeployed(Operation& operation, const WantedService& wanted,
                                 const Desired& desired) {
  if (desired.version == wanted.version.str()) return false;
  const Result<CommitLog> commits = readCommits(operation.registers, wanted.service);
  if (!commits && commits.error().code != Code::kCorrupt) return fail(commits.error());
  return isOlderRelease(wanted.version.str(), sourceCommitOf(wanted), desired,
                        commits.value_or(CommitLog()));
}

std::string findFormerRepository(Operation& operation, const WantedService& wanted,
                                 const Desired& desired) {
  const std::string& now = wanted.manifest().repository;
  if (now.empty() || wanted.version.str() != desired.version || desired.spec_digest.empty())
    return "";
  const auto edited =
      fetchSpecIfEdited(operation, wanted.service, wanted.version, desired.spec_digest)
          .value_or(std::nullopt);
  return edited && edited->manifest.repository != now ? edited->manifest.repository : "";
}

}  // namespace cctl::ops
