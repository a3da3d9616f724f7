#include "cli/master_commands.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "cli/app.h"
#include "cli/exit_codes.h"
#include "cli/format/instance_status.h"
#include "model/commands/command_row.h"
#include "ops/artifacts/specs.h"
#include "ops/masters/bundle_loading.h"
#include "ops/teams/team_admission.h"
#include "ops/teams/team_request.h"
#include "serve/api/authenticator.h"

namespace cctl::cli {
namespace {

class MasterBackend final : public Backend {
 public:
  MasterBackend(serve::ClusterAccess& cluster, const serve::CommandCall& call, std::string token)
      : cluster_(cluster), call_(call), token_(std::move(token)) {}

  // Call it before the command runs: the master's copy of the teams' specs may lack a new deploy.
  Result<void> loadTeams(ops::EventSink& events, const CancelToken& cancel) {
    const bool is_needed = !team().empty() || !cluster_.model().inventory()->teams.empty();
    if (!is_needed || (!actsForTeam() && !cluster_.model().master().has_quorum)) return {};
    const std::unique_ptr<ops::HostPool> hosts = cluster_.borrowHosts(events, &cancel);
    ops::FencedRegisters fenced(registers());
    ops::Operation operation(*hosts, fenced, events, &cancel, identity(), call_.text());
    prepare(operation);
    const Result<void> entered = enterTeams(operation);
    if (!entered) return actsForTeam() ? entered : Result<void>();
    if (!call_.team_files) return {};
    CCTL_TRY(ops::SentSecrets sent, ops::secretsOfTeam(operation, *call_.team_files));
    sent_ = std::make_shared<const ops::SentSecrets>(std::move(sent));
    return {};
  }

  std::shared_ptr<const Inventory> inventory() override {
    return with_teams_ ? with_teams_ : cluster_.model().inventory();
  }
  Result<std::shared_ptr<ops::HostPool>> hosts(const Inventory& /*inventory*/,
                                               ops::EventSink& events, const CancelToken* cancel,
                                               bool /*looks_only*/) override {
    std::shared_ptr<ops::HostPool> pool = cluster_.borrowHosts(events, cancel);
    if (with_teams_) pool->useInventory(with_teams_);
    return pool;
  }
  void prepare(ops::Operation& operation) override {
    operation.team = team();
    operation.secrets.sent = sent_;
  }
  registry::Registers& registers() override { return cluster_.registers(); }
  ops::Identity identity() override { return serve::identityOfToken(token_, call_.ci_job); }
  bool isMaster() const override { return true; }
  const ops::ReleaseSource* offeredRelease() const override { return call_.release.get(); }
  const serve::CommandCall* call() const override { return &call_; }
  const serve::Principal* reader() const override { return call_.reader.get(); }

  // A command that has begun runs to its end. Only a deploy needs the current manifest, so the
  // others also work while the master cannot load it.
  Result<void> onLocked(ops::Operation& operation) override {
    if (std::exchange(has_begun_, true)) return {};
    operation.fleet.renewInventory();
    if (call_.words.front() == "deploy" || call_.team_files)
      CCTL_CHECK(ops::adoptCurrentInventory(operation));
    CCTL_CHECK(enterTeams(operation));
    return call_.authorize ? call_.authorize(operation.inventory()) : Result<void>();
  }

 private:
  std::string team() const { return call_.reader ? call_.reader->limits.team : ""; }
  bool actsForTeam() const {
    const CommandRow* row = findCommandRow(call_.words);
    return !team().empty() && (row == nullptr || row->role != LeastRole::kRead);
  }

  // A rollout and `run` admit their own specs. These commands start the deployed ones.
  Result<void> admitDeployedSpecs(ops::Operation& operation,
                                  const std::set<ServiceName>& names) const {
    const std::string& verb = call_.words.front();
    if (verb != "start" && verb != "restart" && verb != "data") return {};
    const bool has_arguments = std::ranges::any_of(
        call_.options, [](const std::string& one) { return one.starts_with("--arguments="); });
    const Inventory& whole = operation.inventory();
    for (const ServiceName& name : names)
      for (const ServiceName& process : whole.processesOf(name)) {
        CCTL_TRY(const Manifest* known, whole.service(process.str()));
        const auto deployed = whole.stand_ins.find(process);
        if (deployed == whole.stand_ins.end()) continue;
        CCTL_CHECK(ops::admitTeamSpec(
            operation, ops::withSpec(whole, {*known, deployed->second->templates, {}}), *known,
            has_arguments ? ops::TeamSpecUse::kOwnOnly : ops::TeamSpecUse::kAsDeployed));
      }
    return {};
  }

  Result<void> enterTeams(ops::Operation& operation) {
    CCTL_TRY(auto whole, ops::useTeamInventory(operation, call_.team_files.get()));
    if (whole) with_teams_ = std::move(whole);
    if (!actsForTeam()) return {};
    std::set<ServiceName> names;
    for (const std::string& name : call_.services) names.emplace(name);
    CCTL_CHECK(ops::checkTeamOwns(operation, names));
    return admitDeployedSpecs(operation, names);
  }

  std::shared_ptr<const Inventory> with_teams_;  // null: the master's will do
  std::shared_ptr<const ops::SentSecrets> sent_;
  bool has_begun_ = false;
  serve::ClusterAccess& cluster_;
  const serve::CommandCall& call_;
  const std::string token_;
};

std::vector<std::string> argumentsOf(const serve::CommandCall& call) {
  std::vector<std::string> arguments = call.words;
  arguments.insert(arguments.end(), call.options.begin(), call.options.end());
  if (!call.operands.empty()) arguments.emplace_back("--");
  arguments.insert(arguments.end(), call.operands.begin(), call.operands.end());
  return arguments;
}

// The parsed ones would include the CLUSTERCTL_ variables of the master's environment.
Globals globalsOf(const serve::CommandCall& call) {
  Globals globals;
  const serve::ClientTerminal terminal = call.terminal.value_or(serve::ClientTerminal{"jsonl"});
  globals.output = outputFormatNamed(terminal.output);
  globals.yes = true;
  globals.colour = terminal.colour ? "always" : "never";
  globals.columns = terminal.columns;
  globals.verbose = terminal.verbose ? 1 : 0;
  globals.dry_run = call.dry_run;
  globals.limit = call.limit;
  if (!call.lock_wait.empty()) globals.lock_wait = call.lock_wait;
  return globals;
}

// Whether the command has gone on to its end without some hosts or instances. Only a move, which
// lists `services`, can also stop early with one of these exit codes.
bool hasLeftSomeOut(int exit, const Json& printed) {
  return (exit == kExitFailed || exit == kExitUnreachable) && printed.is_object() &&
         !(printed.contains("services") && printed.value("error", Json()).is_string());
}

bool listsFailures(const Json& printed) {
  const Json services = printed.value("services", Json::array());
  return !printed.value("failures", Json()).empty() ||
         std::any_of(services.begin(), services.end(), listsFailures);
}

std::string summaryOfExit(int exit) {
  switch (exit) {
    case kExitOk:
      return "Done";
    case kExitFailed:
      return "A host or an instance failed";
    case kExitRolledBack:
      return "The change failed and was rolled back";
    case kExitUnreachable:
      return "Hosts were unreachable";
    case kExitPartial:
      return "The change is partly done";
    case kExitLocked:
      return "Another operation holds the lock";
    case kExitStalePlan:
      return "The plan is out of date";
    case kExitNoQuorum:
      return "The registry has no quorum";
    case kExitRefused:
      return "Refused";
    case kExitInterrupted:
      return "Interrupted";
    default:
      return "Failed";
  }
}

}  // namespace

serve::CommandVerdict MasterCommands::verdictOf(int exit, const Json& printed) const {
  if (hasLeftSomeOut(exit, printed) &&
      (printed.value("dry_run", false) || (exit == kExitUnreachable && !listsFailures(printed))))
    return {.went_through = true, .summary = "Done. Unreachable hosts were skipped"};
  return {exit == kExitOk, exit == kExitLocked, summaryOfExit(exit)};
}

Result<int> MasterCommands::run(const serve::CommandCall& call, const std::string& token,
                                ops::EventSink& events, const CancelToken& cancel,
                                const OnObject& on_object) {
  try {
    const std::vector<Command> table = commandTable();
    CCTL_TRY(const ParsedLine parsed, parseCommandLine(table, argumentsOf(call)));
    MasterBackend backend(cluster_, call, token);
    CCTL_CHECK(backend.loadTeams(events, cancel));
    CancelToken own(&cancel);
    Context context(globalsOf(call), call.text(), shim_, own, {}, &backend);
    context.progress().forwardTo(events);
    context.printTo([&](const std::string& text) {
      on_object(call.terminal ? text : text.substr(0, text.find('\n')));
    });
    CCTL_TRY(const int code, parsed.run(context));
    return context.exitCodeFor(code);
  } catch (const std::exception& error) {
    // A defect in one command must not end the master.
    return fail(Code::kError, "internal error: {}; please report it", error.what());
  }
}

Json MasterCommands::errorJson(const Error& error) const { return cli::errorJson(error); }

Json MasterCommands::instanceJson(const protocol::InstanceStatus& status, const HostName& host,
                                  const std::string& address,
                                  const serve::ServiceView* service) const {
  const ServiceRecords records = service != nullptr
                                     ? ServiceRecords{&service->desired, &service->endpoints}
                                     : ServiceRecords{};
  return instanceStatusJson(status, host, address, records);
}

}  // namespace cctl::cli
