// plan, apply
#include <CLI/CLI.hpp>
#include <nlohmann/json.hpp>

#include <unistd.h>
#include "base/file.h"
#include "base/text.h"
#include "cli/command.h"
#include "cli/commands/other_inputs.h"
#include "cli/commands/parallel_option.h"
#include "cli/commands/release_sources.h"
#include "cli/commands/removed_clients.h"
#include "cli/commands/signer_exit.h"
#include "cli/exit_codes.h"
#include "cli/format/failure_summary.h"
#include "cli/format/folded_plans.h"
#include "cli/format/plan_text.h"
#include "cli/format/report.h"
#include "cli/terminal/wrap.h"
#include "ops/advice/remedies.h"
#include "ops/commands/apply_inventory.h"
#include "ops/commands/saved_plan.h"
#include "ops/engine/change.h"

namespace cctl::cli {
namespace {

struct PlanOptions {
  std::string service;
  std::string out;                    // plan
  std::string file, evidence;         // apply
  std::vector<std::string> versions;  // apply: SERVICE=VERSION
  size_t parallel = 0;                // apply
  bool skip_unreachable = false;
  bool without_data = false;
  bool accept_links = false;
};

// ---- texts -----------------------------------------------------------------------------------

std::string leftoverText(const ops::ServicePlan& plan, const Painter& painter) {
  std::string text;
  const auto line = [&](const std::string& what) {
    text +=
        painter.paint(Style::kWarn, printable(fmt::format("{}: {}", plan.service, what))) + "\n";
  };
  if (!plan.stale_lock.empty())
    line(fmt::format("an interrupted operation left a stale lock: {}; 'apply' takes it over",
                     plan.stale_lock));
  if (plan.edited && !plan.names_version && plan.routes.empty())
    line(plan.service.str() == kIngressService
             ? "its settings were edited; the proxies take them without a restart"
             : "its manifest or a default has changed; that is only recorded, and no instance is "
               "replaced");
  if (plan.scale)
    line(plan.ends_scale
             ? fmt::format("the edit of `place.count` ends its scale to {}", plan.scale->count)
             : plan.scale->text());
  if (plan.backup_is_open)
    line("an instance still needs its first backup with these settings, or a restore");
  if (plan.secrets_behind)
    line("a host lacks the current values of its secrets or variables; 'apply' stores them");
  if (plan.keepsCanary())
    line(fmt::format("the canary of {} is waiting, so 'apply' leaves this service as it is{}",
                     plan.unfinished,
                     plan.is_blocked ? ", although it differs from the inventory" : ""));
  else if (!plan.unfinished.empty() && plan.under_way.empty())
    line(ops::withRemedies(plan.open_text, plan.remedies));
  else if (!plan.unfinished.empty())
    line(fmt::format("a rollout of {} is under way: {}{}", plan.unfinished, plan.under_way,
                     plan.unfinished == plan.version.str() || plan.version.empty()
                         ? std::string()
                         : fmt::format("; {} was deployed before", plan.version)));
  return text;
}

std::string workText(const std::vector<PlannedChange>& changes, bool has_other_work) {
  return changes.empty() && has_other_work ? "no instance changes" : countsText(changes);
}

std::string serviceText(const ops::ServicePlan& plan, const Context& context) {
  const Painter& painter = context.painter();
  const bool diff = context.globals().diff;
  std::string text = wrapped(leftoverText(plan, painter), painter.tableColumns());
  if (plan.keepsCanary()) return text;
  if (plan.version.empty() && !plan.isGone()) {
    if (!plan.unfinished.empty()) return text;
    if (!plan.retired.empty()) return text + fmt::format("{}: {}\n", plan.service, plan.retired);
    return text + fmt::format("{}: never deployed; '{}' does\n", plan.service, plan.deploy_command);
  }
  const std::string name = plan.version.empty()
                               ? plan.service.str()
                               : fmt::format("{} (version {})", plan.service, plan.version);
  if (plan.isGone())
    text += painter.paint(Style::kBold, name + ": no longer in the inventory") + "\n";
  else
    text +=
        painter.paint(
            Style::kBold,
            fmt::format("{}: {}", name,
                        workText(plan.changes(), !plan.hooks.empty() || !plan.routes.empty() || !plan.addresses.empty()))) +
        "\n";
  text += planText(plan.planned, plan.plan, painter, context.globals().verbose > 0);
  for (const ops::DeployHook hook : plan.hooks)
    text += fmt::format("    hook {} runs\n", ops::hookName(hook));
  for (const std::string& route : plan.routes) text += "    " + route + "\n";
  for (const std::string& address : plan.addresses) text += "    " + address + "\n";
  text += dependantsText(plan.dependants);
  text = wrapped(text, painter.tableColumns());
  if (diff) text += diffText(plan.changes(), painter);
  for (const HostName& host : plan.skipped)
    text += fmt::format("    {}: skipped, because it is unreachable\n", host);
  return text;
}

std::vector<PlannedChange> allChanges(const ops::Proposal& plan) {
  std::vector<PlannedChange> all;
  for (const ops::ServicePlan& service : plan.services)
    for (PlannedChange& change : service.changes()) all.push_back(std::move(change));
  return all;
}

std::string summaryText(const ops::Proposal& plan) {
  const std::vector<PlannedChange> changes = allChanges(plan);
  size_t routes = 0;
  size_t addresses = 0;
  for (const ops::ServicePlan& service : plan.services) {
    routes += service.routes.size();
    addresses += service.addresses.size();
  }
  std::vector<std::string> parts;
  if (!changes.empty() || routes + addresses == 0) parts.push_back(countsText(changes));
  if (routes > 0) parts.push_back(counted(routes, "route") + " to change");
  if (addresses > 0) parts.push_back(counted(addresses, "endpoint") + " to change");
  return fmt::format("{}", fmt::join(parts, ", "));
}

// Whether there is nothing to say about it beyond "nothing to do".
bool isUnchanged(const ops::ServicePlan& plan) {
  return !plan.version.empty() && !plan.isGone() && plan.plan.empty() && plan.plan.held.empty() &&
         plan.dependants.empty() && plan.hooks.empty() && plan.routes.empty() &&
         plan.addresses.empty() && plan.skipped.empty() && leftoverText(plan, Painter(false)).empty();
}

std::string clusterText(const Context& context, const ops::Proposal& plan) {
  std::string text;
  const Painter& painter = context.painter();
  const bool diff = context.globals().diff;
  const FoldedPlans folded =
      context.globals().verbose > 0 || diff ? FoldedPlans() : foldPlans(plan.services, painter);
  for (const ops::ServicePlan& service : plan.services)
    if (const auto found = folded.find(service.service); found != folded.end())
      text += wrapped(found->second, painter.tableColumns());
    else if (context.globals().verbose > 0 || !isUnchanged(service))
      text += serviceText(service, context);
  if (!plan.drained.empty())
    text += fmt::format("drained: {}\n",
                        foldHosts(std::vector<HostName>(plan.drained.begin(), plan.drained.end())));
  for (const auto& [host, what] : plan.settings)
    text += fmt::format("{}: {} to be brought up to date, by any change\n", host,
                        fmt::join(what, " and "));
  return text;
}

Json serviceJson(const ops::ServicePlan& plan, bool diff) {
  Json json = planJson(plan.planned, plan.plan, diff), skipped = Json::array();
  for (const HostName& host : plan.skipped) skipped.push_back(host.str());
  json["service"] = plan.service.str();
  json["version"] = plan.version.str();
  json["gone"] = plan.isGone();
  json["canary"] = plan.keepsCanary();
  json["edited"] = plan.edited;
  json["addresses"] = plan.addresses;
  json["secrets_behind"] = plan.secrets_behind;
  json["unfinished"] = plan.unfinished;
  json["scale"] = ops::scaleJson(plan.ends_scale ? std::nullopt : plan.scale);
  json["under_way"] = plan.under_way.empty() ? Json() : Json(plan.under_way);
  json["left_behind"] = plan.stale_lock.empty() ? Json() : Json(plan.stale_lock);
  json["dependants"] = dependantsJson(plan.dependants);
  json["skipped_hosts"] = skipped;
  json["routes"] = plan.routes;
  json["hooks"] = Json::array();
  for (const ops::DeployHook hook : plan.hooks) json["hooks"].push_back(ops::hookName(hook));
  return json;
}

Json clusterJson(const Context& context, const ops::Proposal& plan) {
  Json services = Json::array(), drained = Json::array(), settings = Json::object();
  for (const ops::ServicePlan& service : plan.services)
    services.push_back(serviceJson(service, context.globals().diff));
  for (const HostName& host : plan.drained) drained.push_back(host.str());
  for (const auto& [host, what] : plan.settings) settings[host.str()] = what;
  return {{"format", 1},
          {"services", services},
          {"drained", drained},
          {"settings", settings},
          {"empty", !plan.changesInstances()},
          {"removals", plan.hasRemovals()}};
}

// ---- plan ------------------------------------------------------------------------------------

// "SERVICE=VERSION", or "SERVICE" alone if that has no release.
Result<void> addVersion(const Inventory& inventory, const std::string& text,
                        std::map<ServiceName, Version>& versions) {
  const size_t equals = text.find('=');
  CCTL_TRY(const std::vector<ServiceName> processes, inventory.processes(text.substr(0, equals)));
  const std::string given = equals == std::string::npos ? kSystemVersion : text.substr(equals + 1);
  if (inventory.services.at(processes.front()).has_release == (given == kSystemVersion))
    return fail(Code::kUsage, "--set {}: expected SERVICE=VERSION, or SERVICE with `release: none`",
                text);
  CCTL_TRY(const Version version, asUsage(parseVersion(given)));
  const ServiceName name(text.substr(0, equals));
  if (versions.emplace(name, version).first->second != version)
    return fail(Code::kUsage, "--set gives {} two versions", name);
  return {};
}

Result<ops::ApplyRequest> applyRequest(Context& context, const PlanOptions& options) {
  ops::ApplyRequest request;
  if (!options.service.empty()) {
    CCTL_TRY(request.service, asUsage(parseServiceName(options.service)));
  }
  CCTL_TRY(const Inventory* inventory, context.inventory());
  for (const std::string& text : options.versions)
    CCTL_CHECK(addVersion(*inventory, text, request.versions));
  CCTL_TRY(request.lock_wait, context.lockWait());
  request.dry_run = context.globals().dry_run;
  request.sources = releaseSources(context);
  request.sources.hosts_add_signatures = true;
  request.skip_unreachable = options.skip_unreachable;
  request.without_data = options.without_data;
  request.accept_links = options.accept_links;
  request.parallel = options.parallel;
  request.evidence = options.evidence.empty() ? evidenceDirectory() : options.evidence;
  return request;
}

ops::PlanOrigin originOf(const ops::Operation& operation, const ops::ApplyRequest& request) {
  return {operation.inventory().cluster, operation.inventory().digest,
          request.service ? request.service->str() : "", operation.identity.text(),
          SystemClock().wall()};
}

bool leavesOut(const ops::Proposal& plan) {
  return std::any_of(plan.services.begin(), plan.services.end(),
                     [](const ops::ServicePlan& service) { return !service.skipped.empty(); });
}

Result<int> runPlan(Context& context, const PlanOptions& options) {
  CCTL_TRY(ops::ApplyRequest request, applyRequest(context, options));
  context.onlyLook();
  CCTL_TRY(ops::Operation * operation, context.operation());
  CCTL_TRY(const ops::Proposal plan, ops::planCluster(*operation, request));
  CCTL_CHECK(applyOtherInputs(context, plan, !request.service, true));
  ops::warnOfSignerDrift(*operation);
  const bool dry_run = context.globals().dry_run;
  if (!options.out.empty() && !dry_run) {
    auto written =
        writeOutput(options.out, ops::encodePlan(plan, originOf(*operation, request)), 0644);
    if (!written) return fail(written.error().context("the plan was not saved"));
  }
  if (!context.json()) context.print(clusterText(context, plan));
  showClientsOfRemoved(context, *operation, plan);
  if (context.json()) {
    context.printJson(clusterJson(context, plan));
  } else {
    std::string text = fmt::format("plan: {}\n", summaryText(plan));
    if (!options.out.empty() && dry_run)
      text += fmt::format("would be saved in {}\n", options.out);
    else if (!options.out.empty())
      text += fmt::format("saved; carry it out with 'clusterctl apply --plan {}'\n", options.out);
    context.print(text);
  }
  return leavesOut(plan) ? kExitUnreachable : kExitOk;
}

Run definePlan(CLI::App& app) {
  auto options = std::make_shared<PlanOptions>();
  app.add_option("SERVICE", options->service);
  app.add_option("--out", options->out);
  app.add_flag("--skip-unreachable", options->skip_unreachable);
  app.add_flag("--without-data", options->without_data);
  app.add_flag("--accept-links", options->accept_links);
  return [options](Context& context) { return runPlan(context, *options); };
}

// ---- apply -----------------------------------------------------------------------------------

// The text of the saved plan, and the service it was made for.
Result<std::string> loadSaved(PlanOptions& options) {
  auto saved = readFile(options.file);
  if (!saved) return fail(saved.error());
  auto scope = ops::scopeOfSaved(*saved);
  if (!scope) return fail(scope.error().context(options.file));
  if (!options.service.empty() && options.service != *scope)
    return fail(Code::kUsage, "{} is a plan for {}, not for {}", options.file,
                scope->empty() ? "all services" : *scope, options.service);
  options.service = *scope;
  return saved;
}

Result<void> checkHolds(const std::string& file, const std::string& saved, const ops::Proposal& now,
                        const ops::PlanOrigin& origin) {
  CCTL_TRY(const std::vector<std::string> changed, ops::changedSince(saved, now, origin));
  if (changed.empty()) return {};
  return fail(Code::kStalePlan,
              "nothing was changed: {} does not hold any more, since these changed meanwhile:\n  "
              "{}\nlook at a new one: clusterctl plan --out {}",
              file, fmt::join(changed, "\n  "), file);
}

Json appliedJson(const Context& context, const ops::ApplyOutcome& outcome,
                 const ops::Proposal& plan, int exit_code) {
  Json services = Json::array(), missed = Json::array();
  for (const ops::AppliedService& one : outcome.services) {
    Json failures = Json::array();
    for (const auto& failure : one.outcome.failures) failures.push_back(failureJson(failure));
    services.push_back({{"service", one.service.str()},
                        {"version", one.version.str()},
                        {"removed", one.gone},
                        {"instances", one.outcome.instances},
                        {"ready", one.outcome.ready},
                        {"failures", failures},
                        {"stopped_runs", idsJson(one.outcome.ended_runs)},
                        {"evidence", one.outcome.evidence},
                        {"error", one.outcome.error ? Json(one.outcome.error->message) : Json()}});
  }
  for (const auto& [host, error] : outcome.propagation.missed)
    missed.push_back({{"host", host.str()}, {"error", error.message}});
  Json json = clusterJson(context, plan);
  json["applied"] = services;
  json["missed_hosts"] = missed;
  json["error"] = outcome.error ? Json(outcome.error->message) : Json();
  json["exit"] = exit_code;
  json["milliseconds"] = outcome.took.count();
  return json;
}

std::string appliedText(const ops::AppliedService& one) {
  const std::string name = fmt::format("{} {}", one.service, one.version);
  const auto& error = one.outcome.error;
  if (error && error->code == Code::kCancelled && one.outcome.interrupted_as_before)
    return name + ": interrupted; all of it is as before\n";
  if (error)
    return fmt::format("{}: {}{}\n", name,
                       error->code != Code::kRolledBack ? "did not finish: "
                       : one.outcome.failures.empty()   ? "not applied: "
                                                        : "failed and rolled back: ",
                       error->message);
  if (one.version.empty() && !one.gone)
    return fmt::format("{}: there is nothing to apply yet\n", one.service);
  std::string text =
      one.gone ? name + ": removed"
               : fmt::format("{}: {} of {} ready", name, one.outcome.ready,
                             counted(static_cast<size_t>(one.outcome.instances), "instance"));
  // The failures after the rollout come last, and have left no instance as it was.
  const std::vector<ops::InstanceFailure>& failures = one.outcome.failures;
  text +=
      leftAloneText({failures.begin(), failures.end() - std::ssize(one.outcome.laterFailures())},
                    one.outcome.skipped);
  return text + "\n";
}

// Of all services: of those that were passed over the hosts that could not be looked at.
LeftOut leftOut(const ops::ApplyOutcome& outcome, const ops::Proposal& plan) {
  LeftOut left_out;
  for (const ops::AppliedService& one : outcome.services) left_out.add(one.outcome);
  for (const ops::ServicePlan& one : plan.services)
    left_out.hosts.insert(left_out.hosts.end(), one.skipped.begin(), one.skipped.end());
  return left_out;
}

// What one service's end means when it was the first; after others were changed it is "partly".
int applyExitCode(const ops::ApplyOutcome& outcome, const ops::Proposal& plan) {
  if (!outcome.error) return leftOut(outcome, plan).exitCode();
  return exitCodeOf(*outcome.error,
                    outcome.any_applied ? Leaves::kChanges : Leaves::kChangesUnlessRolledBack);
}

// What `apply` has found besides the services.
struct OtherFindings {
  bool still_differs = false;
  ops::RevokedKey revoked_key = ops::RevokedKey::kNone;
  std::set<std::string> kept_secrets{};  // whose values in the checkout were not applied
  bool has_other_edits = false;

  Json addedTo(Json json) const {
    json["kept_secrets"] = kept_secrets;
    return json;
  }

  int exitCode(int of_services) const { return withRevokedKey(revoked_key, of_services); }
};

Result<int> reportApplied(Context& context, const ops::ApplyOutcome& outcome,
                          const ops::Proposal& plan, const OtherFindings& other) {
  const int applied = other.exitCode(applyExitCode(outcome, plan));
  const int exit_code = withPropagation(outcome.propagation, applied);
  warnMissed(context, outcome.propagation.missed);
  if (context.json()) {
    context.printJson(
        withPropagation(outcome.propagation, other.addedTo(appliedJson(context, outcome, plan, exit_code))));
    return exit_code;
  }
  std::string text;
  for (const ops::AppliedService& one : outcome.services) {
    text += failureSummary(one.outcome.failures, context.globals().verbose > 0);
    text += evidenceText(one.outcome);
    if (!one.outcome.failures.empty()) {
      const ops::InstanceFailure& failure = mainFailure(one.outcome.failures);
      text += nextStepAfter(failure, one.outcome.hasLogOf(failure));
    }
    text += waysRoundText(one.outcome.next);
    if (one.outcome.serving) text += servingText(one.service, *one.outcome.serving);
  }
  for (const ops::AppliedService& one : outcome.services) text += appliedText(one);
  const auto has_error = [](const ops::AppliedService& one) {
    return one.outcome.error.has_value();
  };
  if (outcome.error && std::ranges::none_of(outcome.services, has_error))
    text += outcome.error->message + "\n";
  const bool all_deployed =
      std::none_of(plan.services.begin(), plan.services.end(),
                   [](const ops::ServicePlan& one) { return one.goal == ops::Goal::kNone; });
  text += fmt::format("apply: {} in {}{}\n",
                      outcome.error        ? "ended early"
                      : applied != kExitOk ? "partly applied"
                      : all_deployed && !other.still_differs &&
                              std::ranges::none_of(plan.services, &ops::ServicePlan::keepsCanary)
                          ? "applied everything"
                          : "done",
                      humanDuration(outcome.took),
                      applied != kExitOk ? "; to see what is left, run 'clusterctl plan'"
                      : all_deployed     ? ""
                                         : "; services that were never deployed were skipped");
  context.print(text);
  return exit_code;
}

int reportNothing(Context& context, const ops::ApplyOutcome& outcome, const OtherFindings& other) {
  const ops::Propagation& propagation = outcome.propagation;
  ops::Proposal plan = outcome.proposal;
  warnMissed(context, propagation.missed);
  if (!context.globals().dry_run) plan.settings.clear();  // they have been pushed
  // The secret may be all that the command was for.
  const bool is_refused = !other.kept_secrets.empty() && !other.has_other_edits;
  const int of_services = is_refused ? kExitStalePlan : leavesOut(plan) ? kExitUnreachable : kExitOk;
  const int exit_code = withPropagation(propagation, other.exitCode(of_services));
  if (context.json()) {
    context.printJson(withPropagation(propagation, other.addedTo(appliedJson(context, {}, plan, exit_code))));
    return exit_code;
  }
  std::string text = clusterText(context, plan);
  const bool keeps_signers = other.revoked_key != ops::RevokedKey::kNone;
  const bool has_other_changes = other.still_differs || outcome.changes_owners;
  context.print(text + (keeps_signers       ? "apply: the masters keep their old signers\n"
                        : has_other_changes ? "apply: no instance was changed\n"
                                            : "apply: nothing to do\n"));
  return exit_code;
}

int reportDryApply(Context& context, const ops::Proposal& plan) {
  const int exit_code = leavesOut(plan) ? kExitUnreachable : kExitOk;
  const bool completes = std::ranges::any_of(plan.services, [](const ops::ServicePlan& one) {
    return !one.stale_lock.empty() || (one.goal == ops::Goal::kRollOut && !one.unfinished.empty());
  });
  context.printEither(
      appliedJson(context, {}, plan, exit_code),
      clusterText(context, plan) +
          fmt::format("apply: {}{}; dry run, nothing was changed\n",
                      workText(allChanges(plan), !completes),
                      completes ? ", interrupted operations would be completed" : ""));
  return exit_code;
}

// One question names all that its answer accepts. A script goes back to a secret with --set, so
// it is not asked about that.
Result<void> confirmLosses(Context& context, const ops::Proposal& plan) {
  std::vector<std::string> losses;
  if (std::ranges::any_of(plan.services, &ops::ServicePlan::restores_secret) &&
      ::isatty(STDIN_FILENO) == 1)
    losses.emplace_back("brings back a secret that a colleague has replaced");
  if (std::ranges::any_of(plan.services, &ops::ServicePlan::ends_https))
    losses.emplace_back("turns HTTPS off");
  if (plan.hasRemovals()) losses.emplace_back("removes instances");
  if (losses.empty()) return {};
  const std::string all = fmt::format("{}", fmt::join(losses, ", and "));
  if (context.globals().yes) context.progress().phase("this " + all + "; confirmed by --yes");
  return context.confirm(fmt::format("This {}. Carry it out?", all));
}

Result<int> runApply(Context& context, PlanOptions options) {
  std::string saved;
  if (!options.file.empty()) {
    CCTL_TRY(saved, loadSaved(options));
  }
  CCTL_TRY(ops::ApplyRequest request, applyRequest(context, options));
  if (!saved.empty()) {
    CCTL_TRY(request.approved, ops::placementsOfSaved(saved));
  }
  request.asks_at_terminal = ::isatty(STDIN_FILENO) == 1 && !context.globals().yes;
  if (!request.versions.empty()) context.foundAnew();
  CCTL_TRY(ops::Operation * operation, context.operationOnInventory());
  const auto verify = [&](const ops::Proposal& plan) {
    return saved.empty() ? Result<void>()
                         : checkHolds(options.file, saved, plan, originOf(*operation, request));
  };
  const auto confirm = [&](const ops::Proposal& plan) -> Result<void> {
    if (!context.json()) context.print(clusterText(context, plan));
    showClientsOfRemoved(context, *operation, plan);
    return confirmLosses(context, plan);
  };
  CCTL_TRY(const ops::ApplyOutcome outcome,
           ops::applyInventory(*operation, request, {verify, confirm}));
  CCTL_TRY(const bool has_other_edits,
           applyOtherInputs(context, outcome.proposal, !request.service, request.dry_run));
  const ops::RevokedKey revoked_key = ops::warnOfSignerDrift(*operation);
  const OtherFindings other{.still_differs = has_other_edits || operation->checkout->has_yielded,
                            .revoked_key = request.dry_run ? ops::RevokedKey::kNone : revoked_key,
 .kept_secrets = operation->checkout->kept_secrets,
 .has_other_edits = has_other_edits};
  if (outcome.proposal.empty()) return reportNothing(context, outcome, other);
  if (request.dry_run) showClientsOfRemoved(context, *operation, outcome.proposal);
  return request.dry_run ? reportDryApply(context, outcome.proposal)
                         : reportApplied(context, outcome, outcome.proposal, other);
}

Run defineApply(CLI::App& app) {
  auto options = std::make_shared<PlanOptions>();
  app.add_option("SERVICE", options->service);
  CLI::Option* const saved = app.add_option("--plan", options->file);
  app.add_option("--set", options->versions)->allow_extra_args(false)->excludes(saved);
  app.add_option("--evidence", options->evidence);
  addParallelOption(app, options->parallel);
  app.add_flag("--skip-unreachable", options->skip_unreachable);
  app.add_flag("--without-data", options->without_data);
  app.add_flag("--accept-links", options->accept_links);
  return [options](Context& context) { return runApply(context, *options); };
}

}  // namespace

std::vector<Command> planCommands() {
  return {
      {"plan", "Show the changes that 'apply' would make", "Deploy", definePlan, {}},
      {"apply",
       "Make the cluster match the inventory, at the deployed versions",
       "Deploy",
       defineApply,
       {}},
  };
}

}  // namespace cctl::cli
