// migrate, drain, undrain
#include <CLI/CLI.hpp>
#include <algorithm>
#include <nlohmann/json.hpp>

#include "base/typed_time.h"
#include "cli/command.h"
#include "cli/commands/after_failure.h"
#include "cli/commands/instance_drain.h"
#include "cli/commands/moves_report.h"
#include "cli/commands/parallel_option.h"
#include "cli/exit_codes.h"
#include "cli/format/failure_summary.h"
#include "cli/format/plan_text.h"
#include "cli/format/report.h"
#include "cli/processes.h"
#include "ops/commands/migrate.h"

namespace cctl::cli {
namespace {

Result<void> setRunWait(ops::Operation& operation, const std::string& text) {
  if (text.empty()) return {};
  const Result<Millis> wait = parseTypedDuration(text);
  if (!wait) return fail(Code::kUsage, "--run-wait: {}", wait.error().message);
  operation.run_wait = *wait;
  return {};
}

// ---- migrate -----------------------------------------------------------------------------------

struct MigrateOptions {
  std::string target, from, to, run_wait;
  bool skip_unreachable = false;
  bool without_data = false;
  bool accept_links = false;
};

Result<HostName> hostNamed(Context& context, const std::string& name) {
  CCTL_TRY(const Inventory* inventory, context.inventory());
  CCTL_TRY(const Host* host, asUsage(inventory->host(name)));
  return host->name;
}

Result<int> runMigrate(Context& context, const MigrateOptions& options) {
  ops::MigrateRequest request;
  CCTL_TRY(request.target, asUsage(parseTarget(options.target)));
  if (!options.from.empty()) {
    CCTL_TRY(request.from, hostNamed(context, options.from));
  }
  if (!options.to.empty()) {
    CCTL_TRY(request.to, hostNamed(context, options.to));
  }
  CCTL_TRY(request.lock_wait, context.lockWait());
  request.skip_unreachable = options.skip_unreachable;
  request.without_data = options.without_data;
  request.accept_links = options.accept_links;
  request.dry_run = context.globals().dry_run;
  CCTL_TRY(ops::Operation * operation, context.operation());
  CCTL_CHECK(setRunWait(*operation, options.run_wait));
  CCTL_TRY(const ops::MigrateOutcome outcome, ops::migrate(*operation, request));
  const int exit_code = withPropagation(outcome.propagation, movesExitCode(outcome));
  warnMissed(context, outcome.propagation.missed);
  if (context.json()) {
    const Json json = {{"format", 1},
                       {"services", movesJson(outcome)},
                       {"dry_run", request.dry_run},
                       {"error", outcome.error ? Json(outcome.error->message) : Json()},
                       {"exit", exit_code},
                       {"milliseconds", outcome.took.count()}};
    context.printJson(withPropagation(outcome.propagation, json));
    return exit_code;
  }
  std::string text = movesText(outcome, request.dry_run, context.painter());
  text += describeFailedMoves(*operation, outcome);
  if (request.dry_run)
    text += fmt::format("{}: dry run, nothing was changed\n", request.target);
  else if (outcome.services.empty())
    text += fmt::format("{}: nothing to move\n", request.target);
  else
    text += fmt::format("{}: {} moved in {}\n", request.target,
                        counted(movedCount(outcome), "instance"), humanDuration(outcome.took));
  context.print(text);
  return exit_code;
}

// Of an application, it moves the processes that have an instance on the host.
Result<int> migrateProcesses(Context& context, MigrateOptions options) {
  context.useDeployedManifests();
  CCTL_TRY(const Target target, targetNamed(context, options.target));
  if (target.processes.empty()) return runMigrate(context, options);
  if (options.from.empty())
    return fail(Code::kUsage, "name the host that {} is to leave with --from", target.service);
  CCTL_TRY(const HostName from, hostNamed(context, options.from));
  CCTL_TRY(ops::Operation * operation, context.operation());
  std::vector<ServiceName> there;
  for (const ServiceName& process : target.processes) {
    CCTL_TRY(const ops::Desired desired, ops::readDesired(operation->registers, process));
    if (std::ranges::count(hostsOf(ops::placementOf(process, desired)), from) > 0)
      there.push_back(process);
  }
  if (there.empty()) return fail(Code::kUsage, "{} has no instance on {}", target.service, from);
  return forEachProcess(context, target.service, there, [&](const std::string& process) {
    options.target = process;
    return runMigrate(context, options);
  });
}

Run defineMigrate(CLI::App& app) {
  auto options = std::make_shared<MigrateOptions>();
  app.add_option("TARGET", options->target)->required();
  app.add_option("--from", options->from);
  app.add_option("--to", options->to);
  app.add_option("--run-wait", options->run_wait);
  app.add_flag("--skip-unreachable", options->skip_unreachable);
  app.add_flag("--without-data", options->without_data);
  app.add_flag("--accept-links", options->accept_links);
  return [options](Context& context) { return migrateProcesses(context, *options); };
}

// ---- drain -------------------------------------------------------------------------------------

bool namesInstance(const std::string& target) { return target.find('/') != std::string::npos; }

Error onlyForHosts(const char* options) {
  return {Code::kUsage, fmt::format("{} apply to a host, and not to an instance", options)};
}

// The name of a service is a likely slip.
Result<HostName> drainedHost(Context& context, const std::string& name) {
  Result<HostName> host = hostNamed(context, name);
  if (const auto inventory = context.inventory();
      !host && inventory && (*inventory)->hasService(ServiceName(name)))
    host.error().message +=
        fmt::format("\n{0} is a service; name one instance, such as {0}/0", name);
  return host;
}

// Each once, in their order.
Result<std::vector<HostName>> drainedHosts(Context& context,
                                           const std::vector<std::string>& names) {
  std::vector<HostName> hosts;
  for (const std::string& name : names) {
    if (namesInstance(name)) return fail(Code::kUsage, "name one instance, or only hosts");
    CCTL_TRY(const HostName host, drainedHost(context, name));
    if (!std::ranges::contains(hosts, host)) hosts.push_back(host);
  }
  return hosts;
}

// With several hosts, the JSON result is {hosts: [each result]}. It goes on after a host that has
// only some failed instances.
Result<int> runOnEachHost(Context& context, const std::vector<HostName>& hosts,
                          const std::function<Result<int>(size_t)>& run) {
  if (hosts.size() == 1) return run(0);
  Json results = Json::array();
  context.collectResults([&](const Json& result) { results.push_back(result); });
  int whole = kExitOk;
  std::optional<Error> error;
  size_t done = 0;
  for (; done < hosts.size() && (whole == kExitOk || whole == kExitFailed); ++done) {
    const Result<int> code = run(done);
    if (!code) error = code.error();
    if (code != kExitOk) whole = code ? *code : exitCodeOf(code.error().code);
  }
  context.collectResults({});
  if (error && done == 1) return fail(*error);
  if (error) context.progress().warning(hosts[done - 1].str(), error->message);
  for (size_t i = done; i < hosts.size(); ++i)
    context.progress().warning(hosts[i].str(), "was not attempted");
  if (done > 1 && whole != kExitOk && whole != kExitFailed && whole != kExitInterrupted &&
      !context.globals().dry_run)
    whole = kExitPartial;
  if (context.json())
    context.printJson({{"format", 1},
                       {"hosts", results},
                       {"error", error ? Json(error->message) : Json()},
                       {"exit", whole}});
  return whole;
}

struct DrainOptions {
  std::vector<std::string> hosts;
  std::string run_wait;
  bool stop = false, leave = false, keep_data = false, skip_unreachable = false,
       without_data = false;
  bool accept_links = false;
  size_t parallel = 0;
};

Json drainJson(const ops::DrainRequest& request, const ops::DrainOutcome& outcome, int exit_code) {
  Json stuck = Json::array(), failures = Json::array();
  for (const ops::Stuck& one : outcome.stuck)
    stuck.push_back({{"instance", one.id.text()}, {"why", one.why}});
  for (const auto& failure : outcome.failures) failures.push_back(failureJson(failure));
  return {{"format", 1},
          {"host", request.host.str()},
          {"dry_run", request.dry_run},
          {"drained", outcome.marked},
          {"draining", outcome.marked && outcome.error},
          {"services", movesJson(outcome)},
          {"stuck", stuck},
          {"stopped", idsJson(outcome.stopped)},
          {"downtime", downtimeJson(outcome.downtime)},
          {"dependants", dependantsJson(outcome.dependants)},
          {"held", idsJson(outcome.held)},
          {"failures", failures},
          {"error", outcome.error ? Json(outcome.error->message) : Json()},
          {"exit", exit_code},
          {"milliseconds", outcome.took.count()}};
}

int drainExitCode(const ops::DrainOutcome& outcome) {
  const int code = movesExitCode(outcome);
  return code == kExitOk ? failuresExitCode(outcome.failures, {}) : code;
}

std::string stuckText(const ops::DrainRequest& request, const ops::DrainOutcome& outcome) {
  std::string text;
  for (const InstanceId& id : outcome.stopped)
    text += fmt::format("{}: {}\n", id,
                        request.dry_run ? "would be stopped, until undrain" : "stopped");
  text += dependantsText(outcome.dependants) + downtimeText(outcome.downtime);
  if (request.on_stuck == ops::OnStuck::kLeave)
    for (const ops::Stuck& one : outcome.stuck)
      text += fmt::format("{}: {}left running\n", one.id, request.dry_run ? "would be " : "");
  for (const InstanceId& id : outcome.held)
    text += fmt::format("{}: was already stopped, and stays stopped\n", id);
  for (const auto& failure : outcome.failures) text += failureText(failure);
  return text;
}

std::string drainResult(const ops::DrainRequest& request, const ops::DrainOutcome& outcome) {
  if (request.dry_run) return fmt::format("{}: dry run, nothing was changed\n", request.host);
  if (outcome.error && !outcome.marked)
    return fmt::format("{}: not drained; all is as before\n", request.host);
  std::string option = request.on_stuck == ops::OnStuck::kStop    ? " --stop"
                       : request.on_stuck == ops::OnStuck::kLeave ? " --leave"
                                                                  : "";
  if (request.keep_data) option += " --keep-data";
  if (outcome.error)
    return fmt::format(
        "{0}: drained in part; run 'clusterctl drain {0}{1}' again to go on, or 'clusterctl "
        "undrain {0}'\n",
        request.host, option);
  return fmt::format(
      "{}: drained, {} moved in {}{}; 'clusterctl undrain {}' opens it again\n", request.host,
      counted(movedCount(outcome), "instance"), humanDuration(outcome.took),
      outcome.stopped.empty() ? "" : fmt::format(", {} stopped", outcome.stopped.size()),
      request.host);
}

Result<int> drainHost(Context& context, const ops::DrainRequest& request) {
  CCTL_TRY(ops::Operation * operation, context.operation());
  CCTL_TRY(const ops::DrainOutcome outcome, ops::drain(*operation, request));
  const int exit_code = withPropagation(outcome.propagation, drainExitCode(outcome));
  warnMissed(context, outcome.propagation.missed);
  if (context.json()) {
    context.printJson(withPropagation(outcome.propagation, drainJson(request, outcome, exit_code)));
    return exit_code;
  }
  std::string text = movesText(outcome, request.dry_run, context.painter());
  text += stuckText(request, outcome);
  context.print(text + describeFailedMoves(*operation, outcome) + drainResult(request, outcome));
  return exit_code;
}

Result<int> runDrain(Context& context, const DrainOptions& options) {
  context.useDeployedManifests();
  if (options.stop && options.leave)
    return fail(Code::kUsage, "--stop and --leave exclude each other");
  if (options.hosts.size() == 1 && namesInstance(options.hosts.front())) {
    if (options.stop || options.leave || options.keep_data || options.parallel > 0 ||
        options.without_data || options.accept_links || !options.run_wait.empty())
      return fail(onlyForHosts("--stop, --leave, --parallel, --run-wait and the options for data"));
    return runOnInstance(context, ops::Action::kDrain, options.hosts.front(),
                         options.skip_unreachable);
  }
  ops::DrainRequest request;
  CCTL_TRY(const std::vector<HostName> hosts, drainedHosts(context, options.hosts));
  if (options.stop) request.on_stuck = ops::OnStuck::kStop;
  if (options.leave) request.on_stuck = ops::OnStuck::kLeave;
  request.keep_data = options.keep_data;
  request.parallel = options.parallel;
  CCTL_TRY(request.lock_wait, context.lockWait());
  request.skip_unreachable = options.skip_unreachable;
  request.without_data = options.without_data;
  request.accept_links = options.accept_links;
  request.dry_run = context.globals().dry_run;
  if (!request.dry_run)
    CCTL_CHECK(context.confirm(fmt::format("Move everything off {}{}?", fmt::join(hosts, " "),
                                           options.stop ? ", and stop what cannot be moved" : "")));
  CCTL_TRY(ops::Operation * operation, context.operation());
  CCTL_CHECK(setRunWait(*operation, options.run_wait));
  request.leaving = {hosts.begin(), hosts.end()};
  return runOnEachHost(context, hosts, [&](size_t i) {
    request.host = hosts[i];
    return drainHost(context, request);
  });
}

Run defineDrain(CLI::App& app) {
  auto options = std::make_shared<DrainOptions>();
  app.add_option("HOST_OR_INSTANCE", options->hosts)->required();
  app.add_option("--run-wait", options->run_wait);
  app.add_flag("--stop", options->stop);
  app.add_flag("--leave", options->leave);
  app.add_flag("--keep-data", options->keep_data);
  addParallelOption(app, options->parallel);
  app.add_flag("--skip-unreachable", options->skip_unreachable);
  app.add_flag("--without-data", options->without_data);
  app.add_flag("--accept-links", options->accept_links);
  return [options](Context& context) { return runDrain(context, *options); };
}

// ---- undrain -----------------------------------------------------------------------------------

int undrainExitCode(const ops::UndrainOutcome& outcome) {
  if (outcome.error) return exitCodeOf(*outcome.error, Leaves::kChanges);
  const int code = failuresExitCode(outcome.failures, {});
  if (code != kExitOk) return code;
  const int moved = movesExitCode(outcome.back);
  // The host was opened all the same.
  return moved == kExitOk || moved == kExitInterrupted || !outcome.was_drained ? moved
                                                                               : kExitPartial;
}

Json undrainJson(const ops::UndrainRequest& request, const ops::UndrainOutcome& outcome,
                 int exit_code) {
  Json failures = Json::array();
  for (const auto& failure : outcome.failures) failures.push_back(failureJson(failure));
  const auto& error = outcome.error ? outcome.error : outcome.back.error;
  return {{"format", 1},
          {"host", request.host.str()},
          {"dry_run", request.dry_run},
          {"was_drained", outcome.was_drained},
          {"back", request.back},
          {"started", idsJson(outcome.started)},
          {"dependants", dependantsJson(outcome.dependants)},
          {"services", movesJson(outcome.back)},
          {"failures", failures},
          {"error", error ? Json(error->message) : Json()},
          {"exit", exit_code}};
}

std::string couldComeBackText(const ops::MigrateOutcome& back) {
  std::string text;
  for (const ops::ServiceMoves& one : back.services)
    for (const Move& move : one.moves)
      text += fmt::format("{} could come back: {} → {}\n", move.id, move.from, move.to);
  return text;
}

// The last line.
std::string undrainResult(const ops::UndrainRequest& request, const ops::UndrainOutcome& outcome) {
  if (request.dry_run)
    return fmt::format("{}: {}dry run, nothing was changed\n", request.host,
                       outcome.was_drained ? "" : "is not drained; ");
  if (outcome.back.error && outcome.back.error->code == Code::kConflict)
    return fmt::format("{}: drained again by another command meanwhile\n", request.host);
  if (!outcome.opened && (outcome.error || !outcome.failures.empty()))
    return fmt::format("{0}: still drained; {1}run 'clusterctl undrain {0}' again\n", request.host,
                       outcome.failures.empty() ? "" : "once that is fixed or rolled back, ");
  std::string text =
      fmt::format("{}: {}", request.host, outcome.was_drained ? "open again" : "was not drained");
  if (request.back)
    text += fmt::format("; {} moved there in {}", counted(movedCount(outcome.back), "instance"),
                        humanDuration(outcome.back.took));
  else if (outcome.was_drained && !outcome.back.services.empty())
    text += fmt::format(
        "; moved instances stay where they are until 'clusterctl undrain --back {}'", request.host);
  else if (outcome.was_drained)
    text += "; moved instances stay where they are";
  return text + "\n";
}

Result<int> undrainHost(Context& context, const ops::UndrainRequest& request) {
  CCTL_TRY(ops::Operation * operation, context.operation());
  CCTL_TRY(const ops::UndrainOutcome outcome, ops::undrain(*operation, request));
  ops::Propagation propagation = outcome.propagation;
  if (!outcome.back.services.empty()) propagation.add(outcome.back.propagation);
  warnMissed(context, propagation.missed);
  const int exit_code = withPropagation(propagation, undrainExitCode(outcome));
  if (context.json()) {
    context.printJson(withPropagation(propagation, undrainJson(request, outcome, exit_code)));
    return exit_code;
  }
  std::string text;
  for (const InstanceId& id : outcome.started)
    text += fmt::format("{}: {}\n", id, request.dry_run ? "would start" : "started");
  text += dependantsText(outcome.dependants);
  for (const auto& failure : outcome.failures) text += failureText(failure);
  text += request.back ? movesText(outcome.back, request.dry_run, context.painter())
                       : couldComeBackText(outcome.back);
  for (const auto& error : {outcome.error, outcome.back.error})
    if (error) text += error->message + "\n";
  context.print(text + undrainResult(request, outcome));
  return exit_code;
}

Result<int> runUndrain(Context& context, const std::vector<std::string>& names,
                       ops::UndrainRequest request) {
  context.useDeployedManifests();
  if (names.size() == 1 && namesInstance(names.front())) {
    if (request.back || request.keep_data || request.parallel > 0 || request.accept_links)
      return fail(onlyForHosts("--back, --parallel and the options for data"));
    return runOnInstance(context, ops::Action::kUndrain, names.front(), false);
  }
  CCTL_TRY(const std::vector<HostName> hosts, drainedHosts(context, names));
  CCTL_TRY(request.lock_wait, context.lockWait());
  request.dry_run = context.globals().dry_run;
  return runOnEachHost(context, hosts, [&](size_t i) {
    request.host = hosts[i];
    request.later.assign(hosts.begin() + static_cast<std::ptrdiff_t>(i) + 1, hosts.end());
    return undrainHost(context, request);
  });
}

Run defineUndrain(CLI::App& app) {
  auto hosts = std::make_shared<std::vector<std::string>>();
  auto request = std::make_shared<ops::UndrainRequest>();
  app.add_option("HOST_OR_INSTANCE", *hosts)->required();
  app.add_flag("--back", request->back);
  app.add_flag("--keep-data", request->keep_data);
  addParallelOption(app, request->parallel);
  app.add_flag("--accept-links", request->accept_links);
  return [hosts, request](Context& context) { return runUndrain(context, *hosts, *request); };
}

}  // namespace

std::vector<Command> moveCommands() {
  return {
      {"migrate", "Move instances to another host", "Instances", defineMigrate, {}},
      {"drain", "Empty a host, or take an instance out of traffic", "Instances", defineDrain, {}},
      {"undrain", "Return a drained host or instance to service", "Instances", defineUndrain, {}},
  };
}

}  // namespace cctl::cli
