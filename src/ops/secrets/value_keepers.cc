#include "ops/secrets/value_keepers.h"

#include <algorithm>

#include "base/digest.h"
#include "model/render/secret_uses.h"
#include "ops/core/command_snapshot.h"
#include "ops/core/operation.h"
#include "ops/secrets/former_keepers.h"
#include "ops/state/secret_record.h"

namespace cctl::ops {
namespace {

using Keepers = std::set<HostName>;

Keepers mastersOf(const Operation& operation) {
  return masterKeepers(operation.inventory(), operation.secrets);
}

// Reads a service's values from a host. Damaged values count as none, so that a deploy restores
// them.
Result<KeptValues> readKept(Operation& operation, const ServiceName& service,
                            const HostName& host) {
  const bool is_known =
      operation.answers != nullptr && operation.answers->secrets.contains({service, host});
  auto kept = is_known ? decodeKept(operation.answers->secrets.at({service, host}))
                       : askKeeper<protocol::StoredSecrets>(
                             operation, host, protocol::SecretsGetRequest{service.str(), ""})
                             .and_then(decodeKept);
  if (kept || (kept.error().code != Code::kNotFound && kept.error().code != Code::kCorrupt))
    return kept;
  return KeptValues();
}

HostErrors editKept(Operation& operation, const ValueUpdate& update,
                    const std::function<void(const HostName&, KeptValues&)>& edit) {
  const ServiceName& service = update.setting.manifest->service;
  const std::vector<HostName> hosts(update.keepers.begin(), update.keepers.end());
  const auto results = forEachOf<protocol::Empty>(
      operation.fleet, hosts, [&](const HostName& host) -> Result<protocol::Empty> {
        CCTL_TRY(const KeptValues before, readKept(operation, service, host));
        KeptValues kept = before;
        std::erase_if(kept.staged,
                      [&](const RolloutValues& one) { return one.revision != update.staying; });
        edit(host, kept);
        if (kept == before) return {};
        if (kept.working.empty() && kept.staged.empty())
          return askKeeper(operation, host,
                           protocol::SecretsRemoveRequest{service.str(), update.caller});
        return askKeeper(
            operation, host,
            protocol::SecretsPutRequest{service.str(), kept.spec, encodeKept(kept), update.caller});
      });
  HostErrors errors;
  for (size_t i = 0; i < hosts.size(); ++i)
    if (!results[i]) errors.emplace(hosts[i], results[i].error());
  return errors;
}

Result<void> checkAnyTook(const ValueUpdate& update, const HostErrors& errors) {
  if (errors.size() < update.keepers.size()) return {};
  return fail(describeHostErrors(errors).context(fmt::format(
      "no host has stored the secrets and variables of {}", update.setting.manifest->service)));
}

// Records the update's keepers before they get a value, so that no host can have one unnoticed.
Result<SecretRecord> openKeepers(Operation& operation, const ValueUpdate& update) {
  const ServiceName& service = update.setting.manifest->service;
  CCTL_TRY(const SecretRecord stored, readSecretRecord(operation.registers, service));
  SecretRecord record{stored.hosts.value_or(Keepers()), stored.unlisted.value_or(Keepers()),
                      stored.former};
  if (stored.hosts && !stored.unlisted)
    for (const HostName& host : operation.inventory().host_order)
      if (!stored.hosts->contains(host)) record.former.insert(host);
  for (const HostName& host : update.keepers) {
    record.former.erase(host);
    if (!record.hosts->contains(host)) record.unlisted->insert(host);
  }
  if (record != stored) CCTL_CHECK(writeSecretRecord(operation.registers, service, record));
  return record;
}

// Lists the update's keepers that have stored its values.
SecretRecord withListedKeepers(SecretRecord record, const ValueUpdate& update,
                               const HostErrors& errors) {
  for (const HostName& host : update.keepers)
    if (!errors.contains(host) && record.hosts && record.unlisted)
      record.hosts->insert(record.unlisted->extract(host));
  return record;
}

// Makes the update's values the working ones. A secret that only hooks use keeps its stored value,
// unless the update has one.
Result<HostErrors> setWorking(Operation& operation, const ValueUpdate& update) {
  const RunSetting& setting = update.setting;
  RolloutValues values = update.values;
  SecretSources others = neededSecrets(*setting.inventory, *setting.manifest);
  std::erase_if(others, [&](const auto& one) { return values.secrets.contains(one.first); });
  CCTL_TRY(SecretValues stored,
           others.empty() ? SecretValues()
                          : currentStoredValues(operation, setting.manifest->service, others));
  values.secrets.merge(stored);
  return editKept(operation, update,
                  [&, spec = setting.digest()](const HostName& host, KeptValues& kept) {
                    RolloutValues part = values.partFor(host, mastersOf(operation));
                    if (const RolloutValues* same = kept.find(part.revision);
                        same != nullptr && part.variables.empty())
                      part.variables = same->variables;
                    kept.spec = spec;
                    kept.working = std::move(part);
                  });
}

}  // namespace

RolloutValues valuesOfDeploy(const RunSetting& setting) {
  RolloutValues values{setting.values, setting.context->secrets, setting.context->variables};
  if (values.variables.empty())
    values.variables = usedVariables(*setting.inventory, *setting.manifest);
  values.uses_variables = !values.variables.empty();
  return values;
}

Result<RolloutValues> valuesOnHosts(Operation& operation, const RunSetting& setting,
                                    const std::vector<HostName>& hosts) {
  const Manifest& manifest = *setting.manifest;
  RolloutValues values{setting.values};
  const auto lacks_variables = [&] {
    return values.uses_variables && std::ranges::any_of(hosts, [&](const HostName& host) {
             return variablesOf(values.variables, host) == nullptr;
           });
  };
  if (!setting.values.empty()) {
    CCTL_TRY(const auto listed, readSecretHosts(operation.registers, manifest.service));
    Keepers others = secretKeepers(*setting.inventory, operation.secrets, manifest, {});
    others.merge(listed.value_or(Keepers()));
    std::vector<HostName> asked = hosts;
    asked.append_range(mastersFirst(operation, others));
    const bool needs_master = hasSecretsOfHosts(neededSecrets(*setting.inventory, manifest));
    for (const HostName& host : asked) {
      const Result<KeptValues> kept = readKept(operation, manifest.service, host);
      if (!kept && kept.error().code == Code::kCancelled) return fail(kept.error());
      const RolloutValues* found = kept ? kept->find(setting.values) : nullptr;
      if (found == nullptr) continue;
      // An older build may have changed the working secrets while this host was unreachable.
      if (found != &kept->working || (listed && listed->contains(host)))
        values.secrets.insert(found->secrets.begin(), found->secrets.end());
      values.uses_variables = found->uses_variables;
      values.variables.insert(values.variables.end(), found->variables.begin(),
                              found->variables.end());
      if (!lacks_variables() && (!needs_master || mastersOf(operation).contains(host))) break;
    }
  }
  return values;
}

Result<RolloutValues> recordedValues(Operation& operation, const RunSetting& setting,
                                     const std::vector<HostName>& hosts, DeployHooks hooks) {
  CCTL_TRY(RolloutValues values, valuesOnHosts(operation, setting, hosts));
  CCTL_TRY(values.secrets, secretsFor(operation, *setting.inventory, *setting.manifest,
                                      SecretsFrom::kHosts, hooks, values.secrets));
  return values;
}

Result<ValueSurvey> surveyValues(Operation& operation, const RunSetting& setting,
                                 const Placement& placement, const Desired& desired) {
  const RolloutValues wanted = valuesOfDeploy(setting);
  if (wanted.empty()) return ValueSurvey();
  const ServiceName& service = setting.manifest->service;
  CCTL_TRY(const auto listed, readSecretHosts(operation.registers, service));
  const Keepers keepers =
      secretKeepers(*setting.inventory, operation.secrets, *setting.manifest, placement);
  const std::vector<HostName> hosts(keepers.begin(), keepers.end());
  auto answers = forEachOf<KeptValues>(operation.fleet, hosts, [&](const HostName& host) {
    return readKept(operation, service, host);
  });
  ValueSurvey survey{randomHex(8)};
  std::map<HostName, KeptValues> kept;
  for (size_t i = 0; i < hosts.size(); ++i) {
    if (!answers[i]) continue;
    const SecretValues& working = answers[i]->working.secrets;
    const bool is_listed = listed && listed->contains(hosts[i]);
    const SecretValues own = wanted.partFor(hosts[i], mastersOf(operation)).secrets;
    const bool has_secrets = std::ranges::includes(working, own);
    survey.is_changed |= is_listed && !has_secrets && !working.empty();
    survey.is_lacking |= !wanted.secrets.empty() && !(is_listed && has_secrets);
    kept[hosts[i]] = std::move(*answers[i]);
  }
  const TargetRecord& targets = desired.targets;
  for (const std::string& revision :
       {targets.open ? targets.open->target.values : "", targets.values.value_or("")}) {
    const Sameness sameness =
        compareRevision(wanted, revision, keepers, mastersOf(operation), kept);
    if (sameness == Sameness::kSame) survey.revision = revision;
    survey.is_changed |= sameness == Sameness::kDifferent;
  }
  return survey;
}

Result<void> stageValues(Operation& operation, const ValueUpdate& update) {
  if (update.values.empty()) return {};
  CCTL_CHECK(openKeepers(operation, update));
  operation.reached("stage secrets");
  const auto stage = [&, spec = update.setting.digest()](const HostName& host, KeptValues& kept) {
    if (kept.find(update.values.revision) == nullptr)
      kept.staged.push_back(update.values.partFor(host, mastersOf(operation)));
    if (kept.spec.empty()) kept.spec = spec;
  };
  return checkAnyTook(update, editKept(operation, update, stage));
}

void dropStagedValues(Operation& operation, const ValueUpdate& update) {
  if (!update.values.empty()) editKept(operation, update, [](const HostName&, KeptValues&) {});
}

Result<void> commitValues(Operation& operation, const ValueUpdate& update) {
  const ServiceName& service = update.setting.manifest->service;
  if (update.values.empty()) {  // the keepers still have those of earlier specs, for a rollback
    CCTL_TRY(const SecretRecord stored, readSecretRecord(operation.registers, service));
    return dismissOtherKeepers(operation, service, stored, stored, update.keepers, update.caller);
  }
  CCTL_TRY(const SecretRecord stored, openKeepers(operation, update));
  operation.reached("store secrets");
  CCTL_TRY(const HostErrors errors, setWorking(operation, update));
  CCTL_CHECK(checkAnyTook(update, errors));
  SecretRecord record{update.keepers, Keepers(), stored.former};
  for (const auto& [host, error] : errors) {
    record.unlisted->insert(record.hosts->extract(host));
    if (!update.values.secrets.empty())
      warnOfHost(
          operation, host, error,
          fmt::format("did not store the secrets of {0}; 'clusterctl apply {0}' tries again: {1}",
                      service, withoutHost(host, error.message)));
  }
  return dismissOtherKeepers(operation, service, stored, record, update.keepers, update.caller);
}

Result<HostErrors> addKeepers(Operation& operation, const ValueUpdate& update) {
  const RunSetting& setting = update.setting;
  if (update.values.empty() && neededSecrets(*setting.inventory, *setting.manifest).empty())
    return HostErrors();
  CCTL_TRY(const SecretRecord stored, openKeepers(operation, update));
  CCTL_TRY(HostErrors errors, setWorking(operation, update));
  CCTL_CHECK(writeSecretRecord(operation.registers, setting.manifest->service,
                               withListedKeepers(stored, update, errors)));
  return errors;
}

}  // namespace cctl::ops
