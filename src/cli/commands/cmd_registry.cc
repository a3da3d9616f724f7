// registry status|show|members|recover|migrate, sync
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include "base/text.h"
#include "cli/command.h"
#include "cli/commands/other_inputs.h"
#include "cli/commands/registry_etcd.h"
#include "cli/commands/signer_exit.h"
#include "cli/exit_codes.h"
#include "cli/format/registry_text.h"
#include "cli/format/report.h"
#include "model/core/node_set.h"
#include "ops/core/host_errors.h"
#include "ops/effects/restored_registry.h"
#include "ops/engine/sync.h"
#include "ops/fleet/fleet_acceptors.h"
#include "ops/state/registry_care.h"

namespace cctl::cli {
namespace {

using registry::hostsOf;
using registry::Membership;

// What to write into cluster.yaml, when it says something else.
void tellInventory(Context& context, const Inventory& inventory, const Membership& membership) {
  if (registry::isKeptBy(membership.now, ops::quorumOptionsOf(inventory).hosts)) return;
  const std::vector<std::string> hosts = hostsOf(membership.now.members);
  for (const std::string& host : hosts)
    if (inventory.findHost(HostName(host)) == nullptr)
      return context.progress().warning(
          host, fmt::format("restore it in {}/cluster.yaml, or replace it with another host: "
                            "'clusterctl registry members replace {} HOST'",
                            inventory.directory, host));
  if (inventory.has_default_registry) return;
  context.progress().warning(
      "", fmt::format("write this into {}/cluster.yaml, else other commands are refused:\n"
                      "  registry: {{hosts: [{}]}}",
                      inventory.directory, fmt::join(hosts, ", ")));
}

// They count, and decide nothing: the next one that fails may cost the quorum. What fills up only
// now says that it does not serve.
void warnOfFull(Context& context, registry::QuorumRegisters& registers) {
  const auto report = ops::examineRegistry(registers);
  if (!report) return;
  for (const ops::MemberReport& member : report->members)
    if (member.state == ops::MemberState::kCannotWrite ||
        member.state == ops::MemberState::kNotServing)
      context.progress().warning(member.member.host,
                                 "is a member, and takes no part yet: " + member.why);
}

// ---- status ------------------------------------------------------------------------------------

int exitOf(const ops::RegistryReport& report) {
  if (report.membership && !report.quorum) return kExitNoQuorum;
  int code = kExitOk;
  for (const ops::MemberReport& member : report.members) {
    if (member.state == ops::MemberState::kOtherDisk ||
        member.state == ops::MemberState::kNotServing ||
        member.state == ops::MemberState::kCannotWrite)
      return kExitFailed;
    if (member.state == ops::MemberState::kUnreachable) code = kExitUnreachable;
  }
  return code;
}

std::string reportText(Context& context, const ops::RegistryReport& report) {
  if (!report.membership) return quorumText(report);
  Table table({"MEMBER", "STATE", "EPOCH", "REGISTERS", "UNCOMMITTED", "ACCEPTOR"});
  std::string problems;
  for (const ops::MemberReport& member : report.members) {
    const bool answers = member.state != ops::MemberState::kUnreachable;
    const std::string role = member.role == "member" ? "" : " (" + member.role + ")";
    table.add(
        {member.member.host + role, ops::memberStateName(member.state),
         answers ? member.epoch.text() : "-", answers ? std::to_string(member.registers) : "-",
         answers ? std::to_string(member.uncommitted) : "-", member.member.acceptor},
        member.state == ops::MemberState::kOk ? Style::kPlain : Style::kBad);
    if (!member.why.empty()) problems += printable(about(member.member.host, member.why)) + "\n";
  }
  return table.text(context.painter()) + problems + quorumText(report);
}

Result<int> runStatus(Context& context) {
  CCTL_TRY(const Inventory* inventory, context.inventory());
  if (inventory->registry_engine == RegistryEngine::kEtcd) return runEtcdStatus(context);
  CCTL_TRY(registry::QuorumRegisters * registers, context.registers());
  CCTL_TRY(const ops::RegistryReport report, ops::examineRegistry(*registers));
  Json json = registryJson(report);
  json["format"] = 1;
  context.printEither(json, reportText(context, report));
  if (report.membership) tellInventory(context, *inventory, *report.membership);
  return exitOf(report);
}

// ---- show --------------------------------------------------------------------------------------

Result<int> showAll(Context& context, registry::Registers& registers) {
  CCTL_TRY(const std::vector<std::string> keys, registers.list(""));
  Json json = {{"format", 1}, {"keys", keys}};
  std::string text;
  for (const std::string& key : keys) text += printable(key) + "\n";
  context.printEither(json, text);
  return kExitOk;
}

Result<int> runShow(Context& context, const std::string& key) {
  CCTL_TRY(registry::Registers * registers, context.anyRegisters());
  if (key.empty()) return showAll(context, *registers);
  CCTL_TRY(const protocol::RegisterValue value, registers->read(key));
  if (value.revision == 0)
    return fail(Code::kNotFound, "{}: was never written; 'clusterctl registry show' lists all",
                key);
  CCTL_TRY(const Json held, parseJson(value.value.text));
  const Json json = {{"format", 1}, {"key", key}, {"revision", value.revision}, {"value", held}};
  context.printEither(json,
                      fmt::format("{} revision {}{}\n{}\n", printable(key), value.revision,
                                  value.value.isNull() ? ", deleted" : "", dumpJsonPretty(held)));
  return kExitOk;
}

Run defineShow(CLI::App& app) {
  auto key = std::make_shared<std::string>();
  app.add_option("KEY", *key);
  return [key](Context& context) { return runShow(context, *key); };
}

// ---- members -----------------------------------------------------------------------------------

Result<std::vector<std::string>> expandHosts(const Inventory& inventory,
                                             const std::vector<std::string>& texts, bool known) {
  std::vector<std::string> hosts;
  for (const std::string& text : texts) {
    CCTL_TRY(const std::vector<std::string> names, expandNodeSet(text));
    for (const std::string& name : names) {
      if (known && inventory.findHost(HostName(name)) == nullptr)
        return fail(Code::kUsage, "{}: no such host in this inventory", name);
      hosts.push_back(name);
    }
  }
  return hosts;
}

Json membersJson(const Membership& membership) {
  return {{"format", 1},
          {"epoch", membership.epoch.text()},
          {"members", hostsOf(membership.now.members)}};
}

// `what` in words: "add host4 to the registry".
Result<int> changeMembers(Context& context, const ops::MembersWish& wish, const std::string& what) {
  CCTL_TRY(registry::QuorumRegisters * registers, context.registers());
  CCTL_TRY(ops::Fleet * fleet, context.fleet());
  ops::MembersWish sure = wish;
  sure.discard = context.globals().yes;
  if (context.globals().dry_run) {
    CCTL_TRY(const std::vector<std::string> after, ops::planMembers(*registers, sure));
    context.printEither({{"format", 1}, {"dry_run", true}, {"members", after}},
                        fmt::format("registry: would have {}: {}; dry run, nothing was changed\n",
                                    counted(after.size(), "member"), foldNodeSet(after)));
    return kExitOk;
  }
  if (!wish.remove.empty()) CCTL_CHECK(context.confirm(fmt::format("About to {}. Go on?", what)));
  std::vector<HostName> fresh;
  for (const std::string& host : wish.add) fresh.push_back(HostName(host));
  fleet->begin(fresh, ops::Need::kPlaced);
  fleet->begin(fleet->inventory().registry_hosts, ops::Need::kStarted);
  context.progress().phase("changing the members of the registry");
  CCTL_TRY(const auto before, registers->membership());
  CCTL_TRY(const Membership after, ops::changeMembers(*registers, sure));
  const bool as_before = before && !before->old && before->now.members == after.now.members;
  if (as_before && !wish.add.empty())
    context.progress().warning(
        foldNodeSet(wish.add),
        wish.add != wish.remove
            ? "kept the registry already: nothing was changed"
            : "is a member in order, and stays as it is. To give up its state, which may be an "
              "older copy, remove shim/acceptor under its root, kill its shim, and run this again");
  const std::vector<std::string> hosts = hostsOf(after.now.members);
  context.printEither(membersJson(after),
                      fmt::format("registry: {}: {}; epoch {}\n", counted(hosts.size(), "member"),
                                  foldNodeSet(hosts), after.epoch.text()));
  warnOfFull(context, *registers);
  tellInventory(context, fleet->inventory(), after);
  return kExitOk;
}

Run defineAddMembers(CLI::App& app) {
  auto texts = std::make_shared<std::vector<std::string>>();
  app.add_option("HOSTS", *texts)->required();
  return [texts](Context& context) -> Result<int> {
    CCTL_TRY(const Inventory* inventory, context.inventory());
    ops::MembersWish wish;
    CCTL_TRY(wish.add, expandHosts(*inventory, *texts, true));
    return changeMembers(context, wish,
                         fmt::format("add {} to the registry", foldNodeSet(wish.add)));
  };
}

Run defineRemove(CLI::App& app) {
  auto texts = std::make_shared<std::vector<std::string>>();
  app.add_option("HOSTS", *texts)->required();
  return [texts](Context& context) -> Result<int> {
    CCTL_TRY(const Inventory* inventory, context.inventory());
    ops::MembersWish wish;
    CCTL_TRY(wish.remove, expandHosts(*inventory, *texts, false));
    return changeMembers(context, wish,
                         fmt::format("remove {} from the registry", foldNodeSet(wish.remove)));
  };
}

Run defineReplace(CLI::App& app) {
  auto old = std::make_shared<std::string>();
  auto fresh = std::make_shared<std::string>();
  app.add_option("HOST", *old)->required();
  app.add_option("BY", *fresh);
  return [old, fresh](Context& context) -> Result<int> {
    CCTL_TRY(const Inventory* inventory, context.inventory());
    ops::MembersWish wish;
    wish.remove = {*old};
    CCTL_TRY(wish.add, expandHosts(*inventory, {fresh->empty() ? *old : *fresh}, true));
    return changeMembers(context, wish,
                         fmt::format("replace {} by {} in the registry", *old,
                                     fresh->empty() ? "itself, readmitted" : *fresh));
  };
}

// ---- recover -----------------------------------------------------------------------------------

// Survivors that the registry goes on without.
std::vector<std::string> leftOut(const registry::Beginning& beginning) {
  std::vector<std::string> left = hostsOf(beginning.council.now.members);
  const std::vector<std::string> members = hostsOf(beginning.first.now.members);
  std::erase_if(left, [&](const std::string& host) {
    return std::find(members.begin(), members.end(), host) != members.end();
  });
  return left;
}

constexpr std::string_view kLossWithoutMembers =
    "Data that only the lost members had is lost: the newest changes may be undone, including "
    "writes that were reported as successful. The lost members can never rejoin with their current "
    "state. If they are only disconnected or switched off, bring one back instead";
constexpr std::string_view kLossAfterRestore =
    "That data is older than the hosts. The versions that they run are kept. Other changes since "
    "the snapshot are lost, such as moves, stops, counts and revoked tokens";

Result<int> runRecover(Context& context, const std::vector<std::string>& texts) {
  CCTL_TRY(const Inventory* inventory, context.inventory());
  if (inventory->registry_engine == RegistryEngine::kEtcd && texts.empty())
    return runEtcdRecover(context);
  CCTL_TRY(const std::vector<std::string> fresh, expandHosts(*inventory, texts, true));
  CCTL_TRY(registry::QuorumRegisters * registers, context.registers());
  CCTL_TRY(ops::Fleet * fleet, context.fleet());
  std::vector<HostName> placed;
  for (const std::string& host : fresh) placed.push_back(HostName(host));
  if (!context.globals().dry_run) fleet->begin(placed, ops::Need::kPlaced);
  CCTL_TRY(ops::Operation * operation, context.operation());
  // Without a quorum, there is nothing to compare the hosts with.
  const ops::HostsAhead ahead =
      ops::findHostsAhead(*operation, inventory->host_order).value_or(ops::HostsAhead());
  const bool was_restored = !ahead.empty();
  CCTL_TRY(const registry::Beginning beginning,
           ops::planRegistryRecovery(*registers, *inventory, fresh, was_restored));
  const std::vector<std::string> members = hostsOf(beginning.first.now.members);
  context.progress().warning("",
                             fmt::format("the registry continues with the data held by {}. {}",
                                         foldNodeSet(hostsOf(beginning.council.now.members)),
                                         was_restored ? kLossAfterRestore : kLossWithoutMembers));
  if (const auto left = leftOut(beginning); !left.empty())
    context.progress().warning(
        foldNodeSet(left),
        "will be no member, as their number must be odd: 'clusterctl registry members add' makes "
        "it one, together with another");
  if (context.globals().dry_run) {
    context.printDryRun(fmt::format("go on as incarnation {} with {}",
                                    beginning.first.epoch.incarnation, foldNodeSet(members)));
    return kExitOk;
  }
  CCTL_CHECK(context.confirm("Recover the registry by force?"));
  if (!context.globals().yes)
    CCTL_CHECK(ops::checkRecoveryStands(*registers, beginning, *inventory, fresh, was_restored));
  CCTL_CHECK(ops::recordLostDeploys(*operation, ahead));
  CCTL_CHECK(registers->recover(beginning));
  CCTL_TRY(const auto after, registers->membership());
  context.printEither(membersJson(*after),
                      fmt::format("registry: recovered as incarnation {}, members {}\n",
                                  beginning.first.epoch.incarnation, foldNodeSet(members)));
  warnOfFull(context, *registers);
  tellInventory(context, *inventory, *after);
  return kExitOk;
}

Run defineRecover(CLI::App& app) {
  auto fresh = std::make_shared<std::vector<std::string>>();
  app.add_option("--add", *fresh);
  return [fresh](Context& context) { return runRecover(context, *fresh); };
}

// ---- sync --------------------------------------------------------------------------------------

Json syncJson(const ops::SyncOutcome& outcome, bool dry_run) {
  Json behind = Json::object(), missed = Json::object(), settings = Json::object(),
       dependants = Json::array(), unfinished = Json::object(), views = Json::object(),
       taken_over = Json::array(), to_settle = Json::object();
  for (const ServiceName& service : outcome.taken_over) taken_over.push_back(service.str());
  for (const auto& [service, what] : outcome.unfinished) unfinished[service.str()] = what;
  for (const auto& [service, what] : outcome.to_settle) to_settle[service.str()] = what;
  for (const auto& [host, what] : outcome.settings) settings[host.str()] = what;
  for (const InstanceId& id : outcome.dependants) dependants.push_back(id.text());
  for (const auto& [host, count] : outcome.behind) behind[host.str()] = count;
  for (const auto& [host, error] : outcome.propagation.missed) missed[host.str()] = error.message;
  for (const auto& [host, problems] : outcome.views) views[host.str()] = problems;
  return {{"format", 1},
          {"dry_run", dry_run},
          {"members", outcome.members},
          {"settled", outcome.settled},
          {"health", outcome.changed},
          {"reconciled", outcome.reconciled},
          {"behind", behind},
          {"taken_over", taken_over},
          {"unfinished", unfinished},
          {"to_settle", to_settle},
          {"settings", settings},
          {"views", views},
          {"dependants", dependants},
          {"missed", missed}};
}

std::string syncText(const ops::SyncOutcome& outcome, bool dry_run) {
  std::string text;
  if (!outcome.members.empty())
    text +=
        fmt::format("registry: the change of its members to {} {}\n", foldNodeSet(outcome.members),
                    dry_run ? "was begun, and would be finished" : "had been begun, and is done");
  if (outcome.settled > 0)
    text += fmt::format("{} {}\n", counted(outcome.settled, "half-done write"),
                        dry_run ? "would be finished" : "finished");
  for (const ServiceName& service : outcome.taken_over)
    text += fmt::format(
        "{}: the stale lock of an interrupted operation {}\n", service,
        dry_run ? "would be taken over, and the operation recovered" : "was taken over");
  for (const auto& [service, what] : outcome.to_settle)
    text += fmt::format("{}: the interrupted rollout of {} would be recovered\n", service, what);
  for (const auto& [service, advice] : outcome.advice)
    text += fmt::format("{}: {}\n", service, advice);
  for (const std::string& change : outcome.reconciled)
    text += (dry_run ? "would be put in order: " : "") + change + "\n";
  for (const std::string& change : outcome.changed) text += change + "\n";
  for (const auto& [host, count] : outcome.behind)
    text += fmt::format("{}: {}, {} behind\n", host,
                        dry_run ? "would be brought up to date" : "brought up to date",
                        counted(count, "service"));
  for (const auto& [host, what] : outcome.settings)
    text += fmt::format("{}: {} {}\n", host, fmt::join(what, " and "),
                        dry_run ? "would be brought up to date" : "brought up to date");
  for (const InstanceId& id : outcome.dependants)
    text += fmt::format("{}: its config {} the endpoints of today\n", id,
                        dry_run ? "would follow" : "follows");
  return dry_run ? text + "sync: dry run, nothing was changed\n" : text;
}

Result<ops::SyncOutcome> syncWithoutMembers(Context& context, ops::Operation& operation,
                                            bool dry_run) {
  if (context.backend() == nullptr) {
    CCTL_TRY(ops::EtcdRegisters * etcd, context.etcdRegisters());
    CCTL_TRY(const ops::EtcdConfig config, etcd->readConfig());
    if (config.state != ops::EtcdConfig::State::kActive) {
      CCTL_CHECK(etcd->list(""));  // fails unless the cluster is new
      return ops::SyncOutcome();
    }
  }
  return ops::syncServices(operation, dry_run);
}

// Quiet when there was nothing to do, so that cron sends no mail.
Result<int> runSync(Context& context) {
  CCTL_TRY(ops::Operation * operation, context.operationOnInventory());
  registry::QuorumRegisters* registers = nullptr;  // a backend or etcd has no members to maintain
  if (context.backend() == nullptr &&
      operation->inventory().registry_engine == RegistryEngine::kBuiltin) {
    CCTL_TRY(registers, context.registers());
  }
  const bool dry_run = context.globals().dry_run;
  CCTL_TRY(const ops::SyncOutcome outcome, registers != nullptr
                                               ? ops::syncAll(*operation, *registers, dry_run)
                                               : syncWithoutMembers(context, *operation, dry_run));
  storeMissingAlertSecrets(context);
  context.printEither(syncJson(outcome, dry_run), syncText(outcome, dry_run));
  if (!outcome.members.empty() && !dry_run) {
    CCTL_TRY(const auto membership, registers->membership());
    tellInventory(context, operation->inventory(), *membership);
  }
  warnMissed(context, outcome.propagation.missed);
  for (const auto& [host, problems] : outcome.views)
    for (const std::string& problem : problems) context.progress().warning(host.str(), problem);
  const int exit_code = errorsExitCode(ops::countAsAway(outcome.propagation.missed));
  const ops::RevokedKey revoked_key = ops::warnOfSignerDrift(*operation);
  if (!dry_run && withRevokedKey(revoked_key, exit_code) == kExitFailed) return kExitFailed;
  if (exit_code == kExitOk && outcome.unsent) return kExitFailed;
  return outcome.views.empty() ? withPropagation(outcome.propagation, exit_code) : kExitFailed;
}

}  // namespace

std::vector<Command> registryCommands() {
  const auto plain = [](Result<int> (*run)(Context&)) {
    return [run](CLI::App&) -> Run { return run; };
  };
  const std::vector<Command> members = {
      {"add", "Add hosts to the registry", "", defineAddMembers, {}},
      {"remove", "Remove members from the registry", "", defineRemove, {}},
      {"replace", "Replace or readmit a member", "", defineReplace, {}}};
  return {
      {"registry",
       "Inspect and maintain the registry",
       "Registry",
       {},
       {looking({"status", "Show the members and the quorum", "", plain(runStatus), {}}),
        looking({"show", "List the registers, or print one", "", defineShow, {}}),
        looking({"members", "Show or change the members", "", plain(runStatus), members}),
        {"recover", "Recover from the permanent loss of the quorum", "", defineRecover, {}},
        {"migrate", "Move the registry to etcd or back", "", defineRegistryMigrate, {}}}},
      {"sync",
       "Bring every host up to date and recover interrupted operations",
       "Deploy",
       plain(runSync),
       {}},
  };
}

}  // namespace cctl::cli
