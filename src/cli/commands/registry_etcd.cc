#include "cli/commands/registry_etcd.h"

#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/text.h"
#include "cli/exit_codes.h"
#include "cli/format/registry_text.h"
#include "cli/format/report.h"
#include "ops/effects/restored_registry.h"
#include "ops/etcd/registry_migration.h"

namespace cctl::cli {
namespace {

int etcdExitCode(const ops::EtcdReport& report) {
  if (report.problem) return exitCodeOf(report.problem->code);
  int code = kExitOk;
  for (const ops::EtcdEndpointReport& endpoint : report.endpoints) {
    if (endpoint.answers && !endpoint.problem.empty()) return kExitFailed;
    if (!endpoint.answers) code = kExitUnreachable;
  }
  return code;
}

std::string etcdStatusText(Context& context, const ops::EtcdReport& report) {
  Table table({"ENDPOINT", "STATE", "ROLE", "VERSION", "SIZE"});
  std::string problems;
  for (const ops::EtcdEndpointReport& one : report.endpoints) {
    const Style style = one.problem.empty() ? Style::kPlain : Style::kBad;
    if (const auto& status = one.status)
      table.add({one.endpoint, etcdEndpointState(one), status->leads ? "leader" : "follower",
                 status->version, humanSize(status->db_bytes)},
                style);
    else
      table.add({one.endpoint, etcdEndpointState(one), "-", "-", "-"}, style);
    if (!one.problem.empty()) problems += printable(one.problem) + "\n";
  }
  if (report.problem && report.problem->code != Code::kNoQuorum)
    problems += printable(report.problem->message) + "\n";
  return table.text(context.painter()) + problems + quorumText(report);
}

std::string migratedText(const ops::RegistryMigrated& migrated, const std::string& engine) {
  if (!migrated.changed) return fmt::format("registry: already migrated to {}\n", engine);
  return fmt::format("registry: moved {} to {}; incarnation {}\n",
                     counted(migrated.registers, "register"), engine, migrated.incarnation);
}

Result<int> runRegistryMigrate(Context& context, const std::string& engine) {
  CCTL_TRY(const Inventory* inventory, context.inventory());
  if (!inventory->etcd)
    return fail(Code::kBadInput,
                "a migration needs the address of etcd; add `endpoints: [https://HOST:2379]` under "
                "`registry` in {}/cluster.yaml",
                inventory->directory);
  const bool to_etcd = engine == "etcd";
  const bool dry_run = context.globals().dry_run;
  CCTL_TRY(ops::Fleet * fleet, context.fleet());
  fleet->begin(inventory->registry_hosts, to_etcd ? ops::Need::kStarted : ops::Need::kPlaced);
  ops::FleetAcceptors links(*fleet);
  const auto before_step = [&](const std::string& step) -> Result<void> {
    if (context.cancel().cancelled()) return fail(Code::kCancelled, "interrupted");
    context.progress().phase(step);
    return {};
  };
  const ops::RegistryMigration migration{
      ops::etcdOptionsOf(*inventory, &context.cancel()),
      links,
      ops::quorumOptionsOf(*inventory),
      before_step,
      [&](const std::string& question) { return context.confirm(question); },
      dry_run};
  CCTL_TRY(const ops::RegistryMigrated migrated,
           to_etcd ? ops::migrateToEtcd(migration) : ops::migrateToBuiltin(migration));
  if (dry_run && migrated.changed) {
    context.printDryRun("move the registry to " + engine);
    return kExitOk;
  }
  context.printEither({{"format", 1},
                       {"engine", engine},
                       {"changed", migrated.changed},
                       {"incarnation", migrated.incarnation},
                       {"registers", migrated.registers}},
                      migratedText(migrated, engine));
  if (to_etcd != (inventory->registry_engine == RegistryEngine::kEtcd))
    context.progress().warning(
        "", fmt::format("set `engine: {}` under `registry` in {}/cluster.yaml, then run "
                        "'clusterctl sync'; until then, commands that need the registry fail",
                        engine, inventory->directory));
  return kExitOk;
}

}  // namespace

Result<ops::EtcdReport> examineEtcd(Context& context) {
  CCTL_TRY(ops::EtcdRegisters * registers, context.etcdRegisters());
  return ops::examineEtcd(*registers);
}

Result<int> runEtcdStatus(Context& context) {
  CCTL_TRY(const ops::EtcdReport report, examineEtcd(context));
  Json json = registryJson(report);
  json["format"] = 1;
  context.printEither(json, etcdStatusText(context, report));
  return etcdExitCode(report);
}

Result<int> runEtcdRecover(Context& context) {
  CCTL_TRY(ops::EtcdRegisters * registers, context.etcdRegisters());
  CCTL_TRY(ops::Fleet * fleet, context.fleet());
  ops::FleetAcceptors links(*fleet);
  const registry::Identities hosts =
      ops::identifyHosts(links, ops::quorumOptionsOf(fleet->inventory()));
  CCTL_TRY(const ops::EtcdConfig next, ops::planEtcdRecovery(*registers, hosts));
  if (context.globals().dry_run) {
    context.printDryRun(fmt::format("continue in etcd as incarnation {}", next.incarnation));
    return kExitOk;
  }
  CCTL_CHECK(context.confirm("Make the data in etcd replace anything newer on the hosts?"));
  CCTL_TRY(ops::Operation * operation, context.operation());
  // Commands refuse an etcd whose incarnation is behind that of the hosts.
  if (const auto ahead = ops::findHostsAhead(*operation, fleet->inventory().host_order))
    CCTL_CHECK(ops::recordLostDeploys(*operation, *ahead));
  CCTL_CHECK(registers->swapConfig(next));
  context.printEither({{"format", 1}, {"engine", "etcd"}, {"incarnation", next.incarnation}},
                      fmt::format("registry: recovered as incarnation {}; run 'clusterctl sync'\n",
                                  next.incarnation));
  return kExitOk;
}

Run defineRegistryMigrate(CLI::App& app) {
  auto engine = std::make_shared<std::string>();
  app.add_option("--to", *engine)->required()->check(CLI::IsMember({"etcd", "builtin"}));
  return [engine](Context& context) { return runRegistryMigrate(context, *engine); };
}

}  // namespace cctl::cli
