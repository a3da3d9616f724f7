#include "ops/change/rotated_secrets.h"

#include "model/render/secret_uses.h"
#include "ops/checkout/checkout.h"
#include "ops/checkout/digest_keys.h"
#include "ops/plan/targets.h"
#include "ops/rendering/as_written.h"
#include "ops/secrets/secret_values.h"
#include "ops/secrets/value_keepers.h"
#include "ops/state/history.h"
#include "ops/state/open_change.h"
#include "ops/state/superseded.h"

namespace cctl::ops {
namespace {

// By the service whose history of them counts. For a value that this service has never had, those
// are the other services that read it from the same source.
Result<std::map<ServiceName, SecretValues>> groupByHistory(Operation& operation,
                                                           const WantedService& wanted,
                                                           const SecretValues& local) {
  std::map<ServiceName, SecretValues> groups{{wanted.service, local}};
  CCTL_TRY(ContentMemory own, readContentMemory(operation.registers, wanted.service));
  // A new key here would be used instead of the cluster's.
  CCTL_TRY(const DigestKey key,
           own.key_id.empty() ? DigestKey() : findDigestKey(operation, own.key_id));
  SecretSources fresh = neededSecrets(*wanted.inventory, wanted.manifest());
  std::erase_if(fresh, [&](const auto& one) {
    const std::string& name = one.first;
    if (!local.contains(name)) return true;
    if (own.key_id.empty()) return false;
    const std::string digest = keyedDigest(key.secret, name, local.at(name));
    return own.entries[name].digest == digest ||
           std::ranges::count(own.entries[name].earlier, digest) > 0;
  });
  if (fresh.empty()) return groups;
  for (const auto& [service, manifest] : wanted.inventory->services)
    for (const auto& [name, source] : neededSecrets(*wanted.inventory, manifest))
      if (fresh.contains(name) && fresh.at(name).text() == source.text())
        groups[service][name] = local.at(name);
  return groups;
}

Result<SecretValues> valuesInEffect(Operation& operation, const ServiceName& owner,
                                    const Desired& desired, RunSetting setting) {
  if (owner != setting.manifest->service || openKindOf(desired) != OpenKind::kCanary)
    return currentStoredValues(operation, owner,
                               neededSecrets(*setting.inventory, *setting.manifest));
  setting.values = stagedRevision(desired);
  CCTL_TRY(RolloutValues staged, recordedValues(operation, setting, {}, DeployHooks::kInclude));
  return std::move(staged.secrets);
}

// `apply SERVICE` goes back to a replaced secret only if it asks for nothing else: no edit or
// revert, no new secret and no other version. `--set` is also the advice for a colleague's files.
bool asksForEarlierSecrets(Operation& operation, const WantedService& wanted,
                           const Desired& desired, const SecretValues& local) {
  const Inventory& inventory = *wanted.inventory;
  return wanted.may_restore_secrets && wanted.version.str() == desired.version &&
         !hasNewSecrets(operation, wanted.service, local) &&
         hasRecordedSettings(operation).value_or(false) &&
         std::ranges::all_of(inventory.processesOf(inventory.applicationOf(wanted.service)),
                             [&](const ServiceName& process) {
                               return runsAsWritten(operation, inventory,
                                                    inventory.services.at(process))
                                   .value_or(false);
                             });
}

}  // namespace

Result<SecretValues> keepRotatedSecrets(Operation& operation, const WantedService& wanted,
                                        const Desired& desired, const RunSetting& setting,
                                        SecretValues local) {
  if (local.empty() || !wanted.from_checkout || !operation.secrets.runs_sources) return local;

  const ServiceName application = wanted.inventory->applicationOf(wanted.service);
  CCTL_TRY(const auto groups, groupByHistory(operation, wanted, local));
  for (const auto& [owner, values] : groups) {
    CCTL_TRY(const ChangesOfOthers replaced, findReplacedSecrets(operation, owner, values));
    if (replaced.empty()) continue;
    if (asksForEarlierSecrets(operation, wanted, desired, local)) return local;
    CCTL_TRY(const SecretValues current, valuesInEffect(operation, owner, desired, setting));
    for (const auto& [name, change] : replaced) {
      if (!current.contains(name) && wanted.may_restore_secrets && wanted.names_version) continue;
      if (!current.contains(name))
        return fail(Code::kRefused,
                    "{0}: nothing was changed: your secrets lack {1}, and no host keeps that "
                    "value; update them, or go back with 'clusterctl apply {0} --set {0}={2}'",
                    application, change, wanted.version);
      if (std::exchange(local[name], current.at(name)) == current.at(name)) continue;
      operation.checkout->has_yielded = true;
      {
        const std::lock_guard lock(operation.checkout->mutex);
        operation.checkout->kept_secrets.insert(fmt::format("{}.{}", wanted.service, name));
      }
      operation.warnOnce(application.str(),
                         fmt::format("keeps the rotated secret {}, because yours lacks {}; "
                                     "update it, or go back with 'clusterctl apply {} --set {}={}'",
                                     name, change, application, application, wanted.version));
    }
  }
  return local;
}

std::string describeSecretsOfNewcomer(Operation& operation, const WantedService& wanted,
                                      const SecretValues& local) {
  const Identity& person = operation.identity;
  if (local.empty() || !wanted.yields_to_colleagues || wanted.is_of_apply ||
      !wanted.manifest().build || !person.ci_job.empty() || !person.pipeline.empty())
    return "";
  const ContentMemory memory =
      readContentMemory(operation.registers, wanted.service).value_or(ContentMemory());
  std::vector<std::string> names;
  for (const auto& [name, known] : memory.entries)
    if (local.contains(name) && !known.isByPerson(person) &&
        hasNewSecrets(operation, wanted.service, {{name, local.at(name)}}))
      names.push_back(name);
  if (names.empty()) return "";
  const auto is_own_deploy = [&](const HistoryEntry& one) {
    return one.change.identity.text() == person.text() && one.change.isDeploy() &&
           one.end.ending == Ending::kDone;
  };
  const Result<History> history = readHistory(operation.registers, wanted.service, kHistoryKept);
  if (!history || std::ranges::any_of(history->entries, is_own_deploy)) return "";
  return fmt::format("your first deploy as {} replaces these secrets with your values: {}",
                     person.text(), fmt::join(names, ", "));
}

Result<void> confirmSecretsOfNewcomer(Operation& operation, const WantedService& wanted,
                                      const Intent& intent) {
  if (!wanted.options.confirm) return {};
  const std::string text =
      describeSecretsOfNewcomer(operation, wanted, intent.setting.context->secrets);
  const std::string application = wanted.inventory->applicationOf(wanted.service).str();
  if (text.empty() || !operation.reported->isNew(application + text)) return {};
  return wanted.options.confirm(fmt::format("{}: {}. Carry it out?", application, text));
}

}  // namespace cctl::ops
