// scale
#include <CLI/CLI.hpp>
#include <charconv>
#include <nlohmann/json.hpp>

#include "cli/command.h"
#include "cli/commands/after_failure.h"
#include "cli/exit_codes.h"
#include "cli/format/failure_summary.h"
#include "cli/format/plan_text.h"
#include "cli/format/report.h"
#include "cli/processes.h"
#include "ops/commands/scale.h"

namespace cctl::cli {
namespace {

struct ScaleOptions {
  std::string service;
  std::string count;
  bool reset = false;
  ops::ScaleRequest request;  // has the flags that it shares
};

Result<int> parseScaleCount(const ServiceName& service, const std::string& text) {
  constexpr int kMostInstances = 10'000;  // as for `place.count`
  int count = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), count);
  if (error != std::errc() || end != text.data() + text.size() || text.starts_with('-') ||
      count > kMostInstances)
    return fail(Code::kUsage,
                "COUNT: expected the new number of instances, from 1 to {}, not \"{}\"",
                kMostInstances, printable(text));
  if (count == 0)
    return fail(Code::kUsage, "a service needs an instance; 'clusterctl stop {}' stops all of them",
                service);
  return count;
}

Result<ops::ScaleRequest> scaleRequest(Context& context, const ScaleOptions& options) {
  ops::ScaleRequest request = options.request;
  if (const size_t at = options.service.find('=');
      at != std::string::npos)  // as other tools have it
    return fail(Code::kUsage, "write 'clusterctl scale {} {}'",
                printable(options.service.substr(0, at)),
                printable(options.service.substr(at + 1)));
  CCTL_TRY(request.service, asUsage(parseServiceName(options.service)));
  CCTL_TRY(const Target target, targetNamed(context, options.service));
  if (!target.processes.empty())
    return fail(Code::kUsage, "{} has several processes; name one, as in 'clusterctl scale {} 4'",
                target.service, target.processes.front());
  if (options.count.empty() != options.reset)
    return fail(Code::kUsage, "give either COUNT or --reset, as in 'clusterctl scale {} 4'",
                request.service);
  if (!options.reset) {
    CCTL_TRY(request.count, parseScaleCount(request.service, options.count));
  }
  CCTL_TRY(request.lock_wait, context.lockWait());
  request.dry_run = context.globals().dry_run;
  return request;
}

Json placementJson(const Placement& placement) {
  Json list = Json::array();
  for (const auto& [id, host] : placement)
    list.push_back({{"instance", id.text()}, {"host", host.str()}});
  return list;
}

int countReached(const ops::ScaleOutcome& outcome) {
  return outcome.isShort() && !outcome.error
             ? outcome.before + static_cast<int>(outcome.added.size())
             : outcome.count;
}

Json scaledJson(const ops::ScaleRequest& request, const ops::ScaleOutcome& outcome, int exit_code) {
  Json failures = Json::array();
  for (const ops::InstanceFailure& failure : outcome.failures)
    failures.push_back(failureJson(failure));
  return {{"format", 1},
          {"service", request.service.str()},
          {"dry_run", request.dry_run},
          {"previous_count", outcome.before},
          {"count", countReached(outcome)},
          {"manifest_count", outcome.base},
          {"added", placementJson(outcome.added)},
          {"removed", placementJson(outcome.removed)},
          {"held", idsJson(outcome.held)},
          {"dependants", dependantsJson(outcome.dependants)},
          {"failures", failures},
          {"error", outcome.error ? Json(outcome.error->message) : Json()},
          {"exit", exit_code},
          {"milliseconds", outcome.took.count()}};
}

std::string scaleResult(const ops::ScaleRequest& request, const ops::ScaleOutcome& outcome) {
  const ServiceName& service = request.service;
  if (request.dry_run) return fmt::format("{}: dry run, nothing was changed\n", service);
  if (outcome.error && outcome.error->code == Code::kPartial)
    return fmt::format("{0}: scaled in part; see 'clusterctl status {0}'\n", service);
  if (outcome.error)
    return fmt::format("{}: not scaled; it still has {}\n", service,
                       counted(static_cast<size_t>(outcome.before), "instance"));
  const int reached = countReached(outcome);
  std::string text =
      fmt::format("{}: {} → {} in {}", service, outcome.before,
                  counted(static_cast<size_t>(reached), "instance"), humanDuration(outcome.took));
  if (outcome.isShort()) text += fmt::format(", and not the {} that were asked for", outcome.count);
  if (!outcome.held.empty())
    text += fmt::format("; all stay stopped until 'clusterctl start {}'", service);
  if (reached != outcome.base)
    text += fmt::format("; 'clusterctl scale {} --reset' restores the manifest's count of {}",
                        service, outcome.base);
  return text + "\n";
}

std::string scaleText(const ops::ScaleRequest& request, const ops::ScaleOutcome& outcome,
                      bool is_verbose) {
  std::string text;
  for (const auto& [verb, instances] :
       {std::pair("add", &outcome.added), std::pair("remove", &outcome.removed)})
    for (const auto& [id, host] : *instances)
      if (request.dry_run) text += fmt::format("{} {} on {}\n", verb, id, host);
  text += dependantsText(outcome.dependants) + failureSummary(outcome.failures, is_verbose);
  if (outcome.error && outcome.failures.empty()) text += outcome.error->message + "\n";
  return text;
}

int scaleExitCode(const ops::ScaleOutcome& outcome) {
  if (outcome.error) return exitCodeOf(*outcome.error, Leaves::kChangesUnlessRolledBack);
  return outcome.isShort() ? kExitFailed : failuresExitCode(outcome.failures, outcome.skipped);
}

Result<int> runScale(Context& context, const ScaleOptions& options) {
  context.useDeployedManifests();
  CCTL_TRY(const ops::ScaleRequest request, scaleRequest(context, options));
  CCTL_TRY(ops::Operation * operation, context.operation());
  CCTL_TRY(const ops::ScaleOutcome outcome, ops::scale(*operation, request));
  const int exit_code = withPropagation(outcome.propagation, scaleExitCode(outcome));
  warnMissed(context, outcome.propagation.missed);
  if (context.json())
    context.printJson(
        withPropagation(outcome.propagation, scaledJson(request, outcome, exit_code)));
  else
    context.print(scaleText(request, outcome, context.globals().verbose > 0) +
                  describeAfterFailure(*operation, outcome.failures, outcome.skipped,
                                       FailedInstances::kAreRemoved) +
                  scaleResult(request, outcome));
  return exit_code;
}

Run defineScale(CLI::App& app) {
  auto options = std::make_shared<ScaleOptions>();
  app.add_option("SERVICE", options->service)->required();
  app.add_option("COUNT", options->count);
  app.add_flag("--reset", options->reset);
  app.add_flag("--skip-unreachable", options->request.skip_unreachable);
  app.add_flag("--without-data", options->request.without_data);
  return [options](Context& context) { return runScale(context, *options); };
}

}  // namespace

std::vector<Command> scaleCommands() {
  return {
      {"scale", "Change the number of instances without an edit", "Instances", defineScale, {}}};
}

}  // namespace cctl::cli
