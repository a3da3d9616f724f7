#include "ops/etcd/registry_migration.h"

#include <algorithm>

#include "base/digest.h"
#include "base/text.h"
#include "ops/etcd/etcd_cluster.h"
#include "ops/etcd/migration_checks.h"
#include "ops/fleet/runtime.h"
#include "ops/state/lock.h"
#include "registry/acceptor_call.h"
#include "registry/seal.h"

namespace cctl::ops {
namespace {

using ConfigState = EtcdConfig::State;
using registry::QuorumRegisters;

// Options that match a sealed membership on the same hosts.
registry::QuorumOptions withSealedNames(registry::QuorumOptions options) {
  for (std::string& host : options.hosts) host = registry::sealedName(host);
  return options;
}

// An ordinary membership change, which also completes an interrupted one.
Result<void> renameMembers(QuorumRegisters& registers, std::string (*rename)(const std::string&)) {
  CCTL_CHECK(registers.membership());
  return registers.changeMembers([rename](std::vector<registry::Member> members) {
    for (registry::Member& member : members) member.host = rename(member.host);
    return Result<std::vector<registry::Member>>(std::move(members));
  });
}

Result<void> refuseLiveLocks(registry::Registers& registers) {
  CCTL_TRY(const std::vector<LockState> locks, readAllLocks(registers));
  for (const LockState& lock : locks)
    if (!isLeftBehind(lock, currentIdentity()))
      return fail(Code::kLocked, "{} is locked by {}; migrate when that operation has ended",
                  lock.service, describeLock(lock));
  return {};
}

// It never overwrites a register, so a slow copy cannot undo a write that followed a faster one.
Result<size_t> copyRegisters(registry::Registers& from, registry::Registers& to) {
  CCTL_TRY(std::vector<std::string> keys, from.list(""));
  std::erase(keys, registry::kConfigKey);
  const auto copy = [&](const std::string& key) -> Result<void> {
    CCTL_TRY(protocol::RegisterValue value, from.read(key));
    CCTL_CHECK(to.write(key, 0, std::move(value.value)));
    return {};
  };
  std::vector<Result<void>> results(keys.size());
  std::atomic<bool> has_failed = false;
  systemRuntime().forEach(keys.size(), to.concurrency(), [&](size_t i) {
    if (!has_failed) results[i] = copy(keys[i]);
    if (!results[i]) has_failed = true;
  });
  for (const Result<void>& result : results) CCTL_CHECK(result);
  return keys.size();
}

Error migrationIncomplete(const Error& error, const char* engine) {
  return {error.code == Code::kCancelled ? error.code : Code::kPartial,
          fmt::format("the migration is incomplete, and the registry may be closed until you run "
                      "'clusterctl registry migrate --to {}' again: {}",
                      engine, error.message)};
}

// The registers of etcd for as long as it has this config.
Result<std::unique_ptr<EtcdRegisters>> openEtcdAt(const EtcdOptions& options,
                                                  const EtcdConfig& config) {
  auto etcd = std::make_unique<EtcdRegisters>(options, nullptr, config.state);
  CCTL_TRY(const EtcdConfig now, etcd->readConfig());
  if (now.mod_revision == config.mod_revision) return etcd;
  return fail(Code::kConflict, "another command changed the state of the registry in etcd");
}

// ---- to etcd -----------------------------------------------------------------------------------

// The import begins by deleting every register under the prefix.
Result<void> refuseOrphanRegisters(const EtcdOptions& options, const EtcdConfig& absent) {
  CCTL_TRY(const auto etcd, openEtcdAt(options, absent));
  CCTL_TRY(const std::vector<std::string> keys, etcd->list(""));
  if (keys.empty()) return {};
  return fail(Code::kRefused,
              "etcd holds {} under {}, and the migration would overwrite them; choose an unused "
              "registry.prefix",
              counted(keys.size(), "register"), options.settings.prefix);
}

Result<RegistryMigrated> moveToEtcd(const RegistryMigration& migration, QuorumRegisters& builtin,
                                    EtcdRegisters& etcd, EtcdConfig config) {
  CCTL_CHECK(migration.before_step("sealing the built-in registry"));
  CCTL_CHECK(renameMembers(builtin, registry::sealedName));
  CCTL_TRY(const auto sealed, builtin.membership());

  CCTL_CHECK(migration.before_step("copying the registers to etcd"));
  registry::UnsealingLinks links(migration.links);
  QuorumRegisters source(links, withSealedNames(migration.hosts));
  CCTL_TRY(const auto target, openEtcdAt(migration.etcd, config));
  CCTL_TRY(const size_t copied, copyRegisters(source, *target));

  CCTL_CHECK(migration.before_step("opening the registry in etcd"));
  const uint64_t seen = highestIncarnation(identifyHosts(links, migration.hosts));
  config.state = ConfigState::kActive;
  config.incarnation = std::max({config.incarnation, sealed->epoch.incarnation, seen}) + 1;
  CCTL_CHECK(etcd.swapConfig(config));
  return RegistryMigrated{true, config.incarnation, copied};
}

// ---- to the built-in engine --------------------------------------------------------------------

// The target begins in epoch number 1, and opening it is a membership change of two steps.
constexpr uint64_t kOpenedEpochNumber = 3;

// What the hosts of the inventory held at one moment. The checks have passed for it.
struct HostSurvey {
  registry::Identities hosts;
  std::optional<registry::Membership> target;
  bool is_complete = false;  // the target was opened
};

Result<HostSurvey> surveyHosts(const RegistryMigration& migration, const EtcdConfig& config) {
  HostSurvey survey{identifyHosts(migration.links, migration.hosts), std::nullopt};
  survey.target = findMigrationTarget(survey.hosts, config);
  survey.is_complete =
      survey.target &&
      survey.target->epoch >= registry::Epoch{config.incarnation + 1, kOpenedEpochNumber};
  if (!survey.is_complete)
    CCTL_CHECK(checkHostsAreFree(survey.hosts, migration.hosts.hosts, config));
  if (survey.is_complete && registry::isSealed(*survey.target))
    return fail(Code::kRefused,
                "the registry under {} is obsolete: it was moved to the built-in engine, and from "
                "there to etcd again; check registry.endpoints and registry.prefix",
                migration.etcd.settings.prefix);
  return survey;
}

// If no member holds a registry, a command with `engine: builtin` could initialize one as soon as
// etcd is sealed. An empty, sealed registry prevents that. Of two competing initializations, only
// one succeeds.
Result<void> reserveUnusedHosts(const RegistryMigration& migration, const HostSurvey& survey) {
  std::vector<registry::HostIdentity> members;
  for (const std::string& host : migration.hosts.hosts) {
    const registry::AcceptorReply& reply = *survey.hosts.at(host);
    if (reply.membership) return {};
    members.push_back({registry::sealedName(host), reply});
  }
  CCTL_CHECK(migration.before_step("reserving the hosts of the built-in registry"));
  CCTL_TRY(const registry::Beginning beginning, registry::planBirth(members, randomHex(16)));
  registry::UnsealingLinks links(migration.links);
  return QuorumRegisters(links, withSealedNames(migration.hosts)).recover(beginning);
}

// Records the ID and the incarnation of the target. A target that was lost keeps its ID, and its
// successor has a higher incarnation.
Result<EtcdConfig> sealEtcd(const RegistryMigration& migration, EtcdRegisters& etcd,
                            EtcdConfig config, const HostSurvey& survey) {
  const uint64_t seen = highestIncarnation(survey.hosts);
  if (config.state == ConfigState::kSealed && (survey.target || seen <= config.incarnation))
    return config;
  CCTL_CHECK(migration.before_step("sealing the registry in etcd"));
  if (config.state == ConfigState::kActive) config.target = randomHex(16);
  config.state = ConfigState::kSealed;
  config.incarnation = std::max(config.incarnation, seen);
  return etcd.swapConfig(config);
}

registry::Membership targetMembership(const RegistryMigration& migration, const EtcdConfig& config,
                                      const HostSurvey& survey) {
  if (survey.target) return *survey.target;
  registry::Membership target{config.target, {config.incarnation + 1, 1}, {}, std::nullopt};
  for (const std::string& host : migration.hosts.hosts)
    target.now.members.push_back({registry::sealedName(host), survey.hosts.at(host)->acceptor});
  return target;
}

// Each host goes from its obsolete registry to the target in one step, so none ever looks unused.
Result<void> takeOverHosts(const RegistryMigration& migration, const HostSurvey& survey,
                           const registry::Membership& target) {
  for (const std::string& host : migration.hosts.hosts) {
    const registry::AcceptorReply& held = *survey.hosts.at(host);
    if (!registry::isMember(target, held.acceptor)) continue;  // its disk was replaced since
    registry::AcceptorRequest request = registry::installing(target, held.acceptor);
    request.forced = true;
    request.epoch = held.epoch;
    CCTL_TRY(const registry::AcceptorReply reply,
             registry::callAcceptor(migration.links, host, request, migration.hosts.operation));
    if (reply.refusal == registry::Refusal::kNotServing)
      return fail(Code::kFailed, "{}", about(host, reply.why));
    if (!reply.membership || reply.membership->cluster != target.cluster ||
        reply.epoch < target.epoch)
      return fail(Code::kConflict,
                  "{0} has not joined the new registry: another command has changed its data",
                  host);
  }
  return {};
}

Result<RegistryMigrated> moveToBuiltin(const RegistryMigration& migration, const EtcdConfig& config,
                                       const HostSurvey& survey) {
  CCTL_CHECK(migration.before_step("initializing the built-in registry"));
  const registry::Membership membership = targetMembership(migration, config, survey);
  CCTL_CHECK(takeOverHosts(migration, survey, membership));
  const uint64_t incarnation = membership.epoch.incarnation;
  registry::UnsealingLinks links(migration.links, registry::Epoch{incarnation, kOpenedEpochNumber});
  registry::QuorumOptions options = migration.hosts;
  options.hosts = registry::hostsOf(membership.now.members);
  QuorumRegisters target(links, options);
  CCTL_CHECK(target.recover({membership, membership}));  // writes `config` if it is missing
  CCTL_TRY(const auto current, target.membership());

  RegistryMigrated migrated{true, incarnation};
  if (registry::isSealed(*current)) {
    CCTL_CHECK(migration.before_step("copying the registers from etcd"));
    CCTL_TRY(const auto source, openEtcdAt(migration.etcd, config));
    CCTL_TRY(migrated.registers, copyRegisters(*source, target));
  }
  CCTL_CHECK(migration.before_step("opening the built-in registry"));
  CCTL_CHECK(renameMembers(target, registry::unsealedName));
  return migrated;
}

Result<uint64_t> refuseDeletedRegistry(bool) {
  return fail(Code::kConflict, "the registry was deleted from etcd");
}

}  // namespace

Result<RegistryMigrated> migrateToEtcd(const RegistryMigration& migration) {
  registry::UnsealingLinks links(migration.links);
  QuorumRegisters builtin(links, migration.hosts);
  EtcdRegisters etcd(migration.etcd, refuseDeletedRegistry);
  CCTL_TRY(EtcdConfig config, etcd.readConfig());
  CCTL_TRY(const auto source, builtin.membership());
  if (!source)
    return fail(Code::kNotFound,
                "this cluster has no built-in registry to migrate; set `registry.engine: etcd` in "
                "cluster.yaml, and the first deploy initializes the registry there");
  const bool is_sealed = registry::isSealed(*source);
  if (is_sealed && config.state == ConfigState::kActive && config.source == source->cluster)
    return RegistryMigrated{false, config.incarnation};
  CCTL_CHECK(checkEtcdIsFree(config, *source));
  if (config.state == ConfigState::kAbsent)
    CCTL_CHECK(refuseOrphanRegisters(migration.etcd, config));
  if (!is_sealed) CCTL_CHECK(refuseLiveLocks(builtin));
  if (migration.dry_run) return RegistryMigrated{true};

  CCTL_CHECK(migration.confirm(
      is_sealed && config.state != ConfigState::kImporting
          ? "The built-in registry was sealed earlier, and lacks every change since. Copy it to "
            "etcd anyway?"
          : "Seal the built-in registry and move its data to etcd?"));
  // An earlier, partial copy is valid only if the source has stayed sealed.
  if (config.state != ConfigState::kImporting || !is_sealed) {
    CCTL_TRY(config, etcd.swapConfig({ConfigState::kImporting, config.incarnation, source->cluster,
                                      "", config.mod_revision}));
  }
  return moveToEtcd(migration, builtin, etcd, config).transform_error([](const Error& error) {
    return migrationIncomplete(error, "etcd");
  });
}

Result<RegistryMigrated> migrateToBuiltin(const RegistryMigration& migration) {
  EtcdRegisters etcd(migration.etcd, refuseDeletedRegistry);
  CCTL_TRY(EtcdConfig config, etcd.readConfig());
  if (config.state == ConfigState::kAbsent)
    return fail(Code::kNotFound,
                "etcd holds no registry under {}; check registry.endpoints and registry.prefix",
                migration.etcd.settings.prefix);
  if (config.state == ConfigState::kImporting) CCTL_CHECK(refuseClosed(config));
  CCTL_TRY(HostSurvey survey, surveyHosts(migration, config));
  if (survey.is_complete) return RegistryMigrated{false, survey.target->epoch.incarnation};
  if (config.state == ConfigState::kActive) CCTL_CHECK(refuseLiveLocks(etcd));
  if (migration.dry_run) return RegistryMigrated{true};

  CCTL_CHECK(migration.confirm(
      config.state == ConfigState::kActive
          ? "Seal the registry in etcd and move its data to the built-in engine?"
          : "The registry in etcd was sealed earlier. Copy its data to the built-in engine?"));
  // Both engines may have changed during the question, and a rival may win the reservation.
  CCTL_CHECK(openEtcdAt(migration.etcd, config));
  CCTL_CHECK(reserveUnusedHosts(migration, survey));
  CCTL_TRY(survey, surveyHosts(migration, config));
  if (survey.is_complete) return RegistryMigrated{false, survey.target->epoch.incarnation};
  CCTL_TRY(config, sealEtcd(migration, etcd, config, survey));
  return moveToBuiltin(migration, config, survey).transform_error([](const Error& error) {
    return migrationIncomplete(error, "builtin");
  });
}

}  // namespace cctl::ops
