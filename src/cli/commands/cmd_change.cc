// start, stop, restart, reload, signal
#include <CLI/CLI.hpp>
#include <algorithm>
#include <nlohmann/json.hpp>
#include <ranges>

#include "cli/backend.h"
#include "cli/command.h"
#include "cli/commands/after_failure.h"
#include "cli/commands/batch_option.h"
#include "cli/commands/instance_drain.h"
#include "cli/commands/parallel_option.h"
#include "cli/exit_codes.h"
#include "cli/format/plan_text.h"
#include "cli/format/report.h"
#include "cli/processes.h"
#include "model/core/signals.h"
#include "ops/commands/job_run.h"
#include "ops/commands/lifecycle.h"
#include "ops/queries/unapplied_edits.h"
#include "serve/api/authenticator.h"

namespace cctl::cli {
namespace {

struct LifecycleOptions {
  std::vector<std::string> targets;
  std::string host;
  std::string signal;
  size_t parallel = 0;
  std::optional<Batch> batch;
  bool skip_unreachable = false;
  bool without_quorum = false;
  bool without_data = false;
  bool now = false;
  std::string arguments;  // a JSON list
};

Json lifecycleJson(const ops::LifecycleRequest& request, const ops::LifecycleOutcome& outcome,
                   int exit_code) {
  Json done = Json::array(), failures = Json::array(), skipped = Json::array(),
       selected = Json::array(), held = Json::array();
  for (const InstanceId& id : outcome.held) held.push_back(id.text());
  for (const Placed& placed : outcome.selected)
    selected.push_back({{"instance", placed.instance.text()}, {"host", placed.host.str()}});
  for (const InstanceId& id : outcome.done) done.push_back(id.text());
  for (const auto& failure : outcome.failures) failures.push_back(failureJson(failure));
  for (const HostName& host : outcome.skipped) skipped.push_back(host.str());
  Json json = {{"format", 1},
               {"action", ops::actionName(request.action)},
               {"dry_run", request.dry_run},
               {"selected", selected},
               {"held", held},
               {"done", done},
               {"failures", failures},
               {"skipped_hosts", skipped},
               {"error", outcome.error ? Json(outcome.error->message) : Json()},
               {"exit", exit_code},
               {"milliseconds", outcome.took.count()}};
  if (request.dry_run) json["dependants"] = dependantsJson(outcome.dependants);
  if (request.dry_run) json["downtime"] = downtimeJson(outcome.downtime);
  return json;
}

// By service. A start brings an instance to the version that was deployed while it was stopped.
Result<Json> desiredVersionsJson(ops::Operation& operation, const Placement& selected) {
  Json versions = Json::object();
  for (const auto& [id, host] : selected) {
    if (versions.contains(id.service.str())) continue;
    CCTL_TRY(const ops::Desired desired, ops::readDesired(operation.registers, id.service));
    if (desired.rolling_to.empty()) versions[id.service.str()] = desired.version;
  }
  return versions;
}

int lifecycleExitCode(const ops::LifecycleOutcome& outcome) {
  if (outcome.error) return exitCodeOf(*outcome.error, Leaves::kChanges);
  return failuresExitCode(outcome.failures, outcome.skipped);
}

// An application stands for its jobs.
Result<void> keepOnlyJobs(const Inventory& inventory, const LifecycleOptions& options,
                          std::vector<Target>& targets) {
  for (const Target& target : targets) {
    CCTL_TRY(const Manifest* manifest, inventory.service(target.service.str()));
    if (!manifest->isJob() && std::ranges::count(options.targets, target.text()) > 0)
      return fail(Code::kUsage, "--now is for jobs, and {} has no `schedule`", target.service);
  }
  std::erase_if(targets,
                [&](const Target& one) { return !inventory.services.at(one.service).isJob(); });
  if (targets.empty()) return fail(Code::kUsage, "--now needs the name of a job");
  return {};
}

Result<ops::LifecycleRequest> lifecycleRequest(Context& context, ops::Action action,
                                               const LifecycleOptions& options) {
  ops::LifecycleRequest request;
  request.action = action;
  for (const std::string& text : options.targets) {
    CCTL_TRY(const Target target, targetNamed(context, text));
    for (const ServiceName& service : target.services())
      request.targets.push_back({service, target.index});
  }
  CCTL_TRY(const Inventory* inventory, context.inventory());
  if (options.now) CCTL_CHECK(keepOnlyJobs(*inventory, options, request.targets));
  if (!options.host.empty()) {
    CCTL_TRY(const Host* host, inventory->host(options.host));
    request.host = host->name;
  }
  if (request.targets.empty() && !request.host)
    return fail(Code::kUsage,
                "say what to {}: SERVICE, SERVICE/INDEX, or --host H for all on one host",
                ops::actionName(action));
  if (action == ops::Action::kSignal) {
    CCTL_TRY(request.signal, asUsage(parseSignal(options.signal)));
  }
  CCTL_TRY(request.lock_wait, context.lockWait());
  request.skip_unreachable = options.skip_unreachable;
  request.without_data = options.without_data;
  request.parallel = options.parallel;
  request.batch = options.batch;
  request.dry_run = context.globals().dry_run;
  return request;
}

// "1 of 2 instances done in 2 s, 1 failed"
std::string countedOutcomeText(ops::Action action, const ops::LifecycleOutcome& outcome) {
  const auto count =
      std::count_if(outcome.selected.begin(), outcome.selected.end(), [&](const Placed& placed) {
        const auto is_it = [&](const auto& failure) { return failure.id == placed.instance; };
        return std::count(outcome.done.begin(), outcome.done.end(), placed.instance) == 0 &&
               std::count(outcome.skipped.begin(), outcome.skipped.end(), placed.host) == 0 &&
               std::none_of(outcome.failures.begin(), outcome.failures.end(), is_it);
      });
  // A shim that cannot save its state stops the instance all the same.
  std::vector<InstanceId> unsaved;
  std::vector<HostName> full;
  for (const ops::InstanceFailure& one : outcome.failures)
    if (action == ops::Action::kStop && one.cause.code == Code::kNoSpace) {
      unsaved.push_back(one.id);
      full.push_back(one.host);
    }
  std::string text =
      fmt::format("{} of {} done in {}", outcome.done.size() + unsaved.size(),
                  counted(outcome.selected.size(), "instance"), humanDuration(outcome.took));
  const auto failed = std::ssize(outcome.failures) - std::ssize(unsaved);
  for (const auto& [number, what] :
       {std::pair(failed, "failed"), std::pair(count, "not attempted")})
    if (number > 0) text += fmt::format(", {} {}", number, what);
  if (!unsaved.empty())
    text +=
        fmt::format(", but {} may start again if {} reboots", foldNames(unsaved), foldHosts(full));
  return outcome.skipped.empty() ? text : text + "; skipped: " + foldHosts(outcome.skipped);
}

std::string selectionText(const ops::LifecycleRequest& request) {
  std::string text;
  for (const Target& target : request.targets) text += (text.empty() ? "" : ", ") + target.text();
  if (!request.host) return text;
  return text.empty() ? fmt::format("everything on {}", *request.host)
                      : fmt::format("{} on {}", text, *request.host);
}

// Parses --arguments. They are as powerful as an edit of `run`, so a token needs that right.
Result<std::vector<std::string>> argumentsOfRun(Context& context, const LifecycleOptions& options) {
  if (options.arguments.empty()) return {};
  const Json list = parseJson(options.arguments).value_or(Json());
  const auto is_word = [](const Json& one) {
    return one.is_string() && !one.get_ref<const std::string&>().contains('\0');
  };
  if (!list.is_array() || !std::ranges::all_of(list, is_word))
    return fail(Code::kUsage, "--arguments: expected a JSON list of strings");
  const serve::Principal* token = context.inMaster() ? context.backend()->reader() : nullptr;
  if (token != nullptr && !token->limits.settings && !token->deploysForTeam())
    return fail(Code::kRefused,
                "nothing was changed: the token {} may not edit `run`, so it may not pass "
                "arguments; use SSH, or a deploy token from 'clusterctl token add --settings'",
                token->name);
  return list.get<std::vector<std::string>>();
}

// Runs one job after another, and each one's shards together.
Result<std::vector<ops::JobRunOutcome>> runEachJob(Context& context, ops::Operation& operation,
                                                   const Placement& shards,
                                                   const std::vector<std::string>& arguments) {
  const auto is_same_job = [](const Placed& a, const Placed& b) {
    return a.instance.service == b.instance.service;
  };
  std::vector<ops::JobRunOutcome> all;
  for (const auto job : std::views::chunk_by(shards, is_same_job)) {
    ops::JobRunsRequest request{{job.begin(), job.end()}, arguments};
    if (!context.json())
      request.on_line = [&](const Placed& shard, const std::string& line) {
        const std::string name = request.shards.size() > 1 ? shard.instance.text() + ": " : "";
        context.print(name + printable(line) + "\n");
      };
    CCTL_TRY(const auto outcomes, ops::runJobNow(operation, request));
    for (const auto& [shard, run, output] : outcomes)
      if (!context.json())
        context.print(fmt::format("{} on {}: the run {}: {}\n", shard.instance, shard.host,
                                  run.succeeded ? "succeeded" : "failed", printable(run.result)));
    all.append_range(outcomes);
  }
  return all;
}

// Runs each job once, and reports that in place of its start.
Result<int> runJobs(Context& context, ops::Operation& operation, const Placement& shards,
                    const std::vector<std::string>& arguments, Json json) {
  CCTL_TRY(const auto outcomes, runEachJob(context, operation, shards, arguments));
  int exit_code = kExitOk;
  for (const ops::JobRunOutcome& done : outcomes) {
    if (!done.run.succeeded) exit_code = kExitFailed;
    json["runs"].push_back({{"instance", done.where.instance.text()},
                            {"host", done.where.host.str()},
                            {"succeeded", done.run.succeeded},
                            {"result", done.run.result},
                            {"milliseconds", done.run.took.count()},
                            {"output", done.output}});
  }
  json["exit"] = exit_code;
  if (context.json()) context.printJson(json);
  return exit_code;
}

Result<int> runLifecycle(Context& context, ops::Action action, const LifecycleOptions& options) {
  if (action != ops::Action::kReload && action != ops::Action::kSignal)
    context.useDeployedManifests();
  CCTL_TRY(const ops::LifecycleRequest request, lifecycleRequest(context, action, options));
  CCTL_TRY(const std::vector<std::string> arguments, argumentsOfRun(context, options));
  CCTL_TRY(const Inventory* inventory, context.inventory());
  if (action == ops::Action::kStop && inventory->serve.route &&
      std::ranges::count(request.targets, ServiceName(kIngressService), &Target::service) > 0)
    context.progress().warning(
        kIngressService,
        fmt::format(
            "it serves the dashboard and the API at {}; without it, you need SSH to start it again",
            inventory->serve.route->host));
  if (action == ops::Action::kStop && !request.dry_run)
    CCTL_CHECK(context.confirm(
        fmt::format("Stop {}? It stays so until started.", selectionText(request))));
  CCTL_TRY(ops::Operation * operation, context.operation());
  CCTL_TRY(const ops::LifecycleOutcome outcome,
           options.without_quorum ? ops::lifecycleWithoutQuorum(*operation, request)
                                  : ops::lifecycle(*operation, request));
  const int exit_code = withPropagation(outcome.propagation, lifecycleExitCode(outcome));
  warnMissed(context, outcome.propagation.missed);
  if (action == ops::Action::kRestart && !options.without_quorum && !outcome.error &&
      !context.inMaster())
    ops::warnOfUnappliedEdits(*operation, outcome.selected, outcome.skipped);
  if (options.now && !request.dry_run && lifecycleExitCode(outcome) == kExitOk)
    return runJobs(context, *operation, outcome.selected, arguments,
                   lifecycleJson(request, outcome, exit_code));
  if (context.json()) {
    Json json = lifecycleJson(request, outcome, exit_code);
    if (request.dry_run && action == ops::Action::kStart && !options.without_quorum) {
      CCTL_TRY(json["versions"], desiredVersionsJson(*operation, outcome.selected));
    }
    context.printJson(withPropagation(outcome.propagation, std::move(json)));
    return exit_code;
  }
  std::string text;
  if (request.dry_run)
    for (const Placed& placed : outcome.selected)
      text += fmt::format("{} {} on {}\n", ops::actionName(action), placed.instance, placed.host);
  if (request.dry_run && options.now) text += "run each of them once\n";
  text += dependantsText(outcome.dependants) + downtimeText(outcome.downtime);
  for (const InstanceId& id : outcome.held)
    text += fmt::format("{}: stays stopped until 'clusterctl start {}'\n", id, id);
  for (const ops::InstanceFailure& failure : outcome.failures) text += failureText(failure);
  if (outcome.error) text += outcome.error->message + "\n";
  if (!request.dry_run && !options.without_quorum)
    text +=
        describeAfterFailure(*operation, outcome.failures, outcome.skipped, FailedInstances::kStay);
  if (action == ops::Action::kDrain && !outcome.done.empty())
    text += fmt::format(
        "{0} keeps running without traffic until you run 'clusterctl undrain {0}', or until it "
        "is restarted or replaced\n",
        selectionText(request));
  text += request.dry_run
              ? fmt::format("{} {}: dry run, nothing was changed\n", ops::actionName(action),
                            selectionText(request))
              : fmt::format("{} {}: {}\n", ops::actionName(action), selectionText(request),
                            countedOutcomeText(action, outcome));
  context.print(text);
  return exit_code;
}

std::function<Run(CLI::App&)> defineLifecycle(ops::Action action) {
  return [action](CLI::App& app) -> Run {
    auto options = std::make_shared<LifecycleOptions>();
    if (action == ops::Action::kSignal) app.add_option("SIGNAL", options->signal)->required();
    app.add_option("TARGET", options->targets);
    app.add_option("--host", options->host);
    app.add_flag("--skip-unreachable", options->skip_unreachable);
    if (action == ops::Action::kStart || action == ops::Action::kStop ||
        action == ops::Action::kRestart)
      app.add_flag("--without-quorum", options->without_quorum);
    if (action == ops::Action::kRestart) {
      addParallelOption(app, options->parallel);
      app.get_option("--parallel")->excludes("--without-quorum");
      addBatchOption(app, options->batch);
      app.get_option("--batch")->excludes("--without-quorum");
    }
    if (action == ops::Action::kStart) {
      app.add_flag("--now", options->now);
      app.add_option("--arguments", options->arguments)->needs("--now");
    }
    if (action == ops::Action::kStart)
      app.add_flag("--without-data", options->without_data)->excludes("--without-quorum");
    return [options, action](Context& context) { return runLifecycle(context, action, *options); };
  };
}

}  // namespace

Result<int> runOnInstance(Context& context, ops::Action action, const std::string& target,
                          bool skip_unreachable) {
  LifecycleOptions options;
  options.targets = {target};
  options.skip_unreachable = skip_unreachable;
  return runLifecycle(context, action, options);
}

std::vector<Command> changeCommands() {
  using ops::Action;
  return {
      {"start", "Start stopped instances", "Instances", defineLifecycle(Action::kStart), {}},
      {"stop",
       "Stop instances until they are started again",
       "Instances",
       defineLifecycle(Action::kStop),
       {}},
      {"restart",
       "Restart instances in batches",
       "Instances",
       defineLifecycle(Action::kRestart),
       {}},
      {"reload",
       "Make instances reload their config",
       "Instances",
       defineLifecycle(Action::kReload),
       {}},
      {"signal", "Send a signal to instances", "Instances", defineLifecycle(Action::kSignal), {}},
  };
}

}  // namespace cctl::cli
