// deploy, rollback
#include <unistd.h>

#include <CLI/CLI.hpp>

#include "base/temp_dir.h"
#include "cli/command.h"
#include "cli/commands/batch_option.h"
#include "cli/commands/host_packages.h"
#include "cli/commands/other_inputs.h"
#include "cli/commands/release_add.h"
#include "cli/commands/release_image.h"
#include "cli/commands/release_sources.h"
#include "cli/format/deploy_report.h"
#include "cli/format/report.h"
#include "cli/remote/job_checkout.h"
#include "cli/remote/remote_deploy.h"
#include "cli/repository/build_preflight.h"
#include "cli/repository/built_service.h"
#include "cli/repository/commit_deploy.h"
#include "ops/artifacts/own_program.h"
#include "ops/artifacts/release_source.h"
#include "ops/commands/rollback.h"
#include "ops/engine/change.h"
#include "serve/api/authenticator.h"

namespace cctl::cli {
namespace {

struct DeployOptions {
  std::string service;
  std::string version;
  std::string change;
  ops::DeployRequest request;  // has the flags that it shares
  SourceOptions from;
  bool no_rollback = false;
  bool timings = false;
  bool install_packages = false;
};

Result<ops::DeployRequest> deployRequest(Context& context, const DeployOptions& options) {
  ops::DeployRequest request = options.request;
  CCTL_TRY(request.service, asUsage(parseServiceName(options.service)));
  CCTL_TRY(const Inventory* inventory, context.inventory());
  CCTL_CHECK(inventory->processes(options.service));
  CCTL_TRY(request.lock_wait, context.lockWait());
  request.dry_run = context.globals().dry_run;
  request.roll_back = !options.no_rollback;
  if (request.evidence.empty()) request.evidence = evidenceDirectory();
  return request;
}

Result<Version> versionToDeploy(const Inventory& inventory, const ServiceName& service,
                                const Manifest& manifest, const std::string& given) {
  if (inventory.isConsulAgent(service) && given.empty())
    return ops::versionOfProgram(ops::kThisProgram);
  if (manifest.has_release && given.empty())
    return fail(Code::kUsage,
                "VERSION is required; 'clusterctl release list {}' shows the versions", service);
  if (manifest.has_release) return asUsage(parseVersion(given));
  if (given.empty() || given == kSystemVersion) return Version(kSystemVersion);
  return fail(Code::kUsage,
              "{0} has `release: none`, and so no versions; run 'clusterctl deploy {0}'", service);
}

// A master has other threads, so it cannot switch to a job's time zone.
JobTimes jobTimesOf(const Context& context, const Inventory& inventory,
                    std::vector<ServiceName> processes) {
  std::erase_if(processes, [&](const ServiceName& name) {
    const auto& schedule = inventory.services.at(name).schedule;
    return context.inMaster() && schedule && !schedule->timezone.empty() &&
           schedule->timezone != "UTC";
  });
  return nextJobTimes(inventory, processes, SystemClock().wall());
}

Result<void> checkSourceIsNamed(Context& context, const DeployOptions& options) {
  const SourceOptions& from = options.from;
  if (from.isGiven() || (from.max_size.empty() && from.architecture.empty())) return {};
  CCTL_TRY(const Inventory* inventory, context.inventory());
  if (!imageOfManifest(*inventory, ServiceName(options.service), Version()).empty()) return {};
  return fail(
      Code::kUsage, "{}",
      from.max_size.empty() ? "--arch requires --image" : "--max-size requires --from or --image");
}

ops::ReleaseSources::Add timedSource(Timings& timings, const ops::ReleaseSources::Add& add) {
  if (!add) return {};
  return [&timings, add](const ServiceName& application, const Version& version) {
    timings.begin("add release");
    Result<ops::ReleaseSource> added = add(application, version);
    timings.begin("connect");
    return added;
  };
}

Result<int> deployVersion(Context& context, const DeployOptions& options,
                          ops::DeployRequest request) {
  const SystemClock clock;
  Timings timings(clock);
  CCTL_TRY(const Inventory* inventory, context.inventory());
  if (context.inMaster()) CCTL_CHECK(adoptJobCheckout(*context.backend()->call(), request));
  if (!context.inMaster() && !context.globals().yes && ::isatty(STDIN_FILENO) == 1 &&
      ::isatty(STDERR_FILENO) == 1)
    request.confirm = std::bind_front(&Context::confirm, &context);
  const JobTimes jobs = jobTimesOf(context, *inventory, inventory->processesOf(request.service));
  AddedRelease added;
  request.sources = releaseSources(context, options.from, &added);
  request.sources.given = timedSource(timings, request.sources.given);
  request.sources.image = timedSource(timings, request.sources.image);
  CCTL_TRY(const ops::Operation* of_context, context.operation());
  ops::Operation operation = *of_context;  // the context's outlives `timings`
  if (options.timings) timings.follow(operation);
  const Result<ops::DeployOutcomes> outcomes = ops::deploy(operation, request);
  if (!outcomes) return fail(handleRefusedRelease(*inventory, added, outcomes.error()));
  return showDeploy(context, request, *outcomes, &jobs, options.timings ? &timings : nullptr);
}

// nullopt unless the command is to deploy the current commit.
Result<std::optional<CommitBuild>> buildToDeploy(Context& context, const DeployOptions& options) {
  if (!options.version.empty() || options.from.isGiven()) return std::nullopt;
  const ServiceName service(options.service);
  const Result<const Inventory*> inventory = context.inventory();
  if (!inventory || buildSettingsOf(**inventory, service) == nullptr) return std::nullopt;
  if (!options.from.architecture.empty() || !options.from.max_size.empty())
    return fail(Code::kUsage,
                "--arch and --max-size do not apply to a build; the manifest can set `build.arch`");
  CCTL_TRY(CommitBuild build, planBuild(context, service));
  return std::optional(std::move(build));
}

Result<int> runDeploy(Context& context, DeployOptions options) {
  if (options.service.empty()) {
    if (options.from.isGiven())
      return fail(Code::kUsage, "SERVICE is required with --from or --image");
    CCTL_TRY(options.service, chooseBuiltService(context));
  }
  CCTL_TRY(const std::optional<CommitBuild> build, buildToDeploy(context, options));
  CCTL_CHECK(checkSourceIsNamed(context, options));
  options.from.unpack = namesArchive(options.from.source) || options.from.strip_components > 0;
  if (Remote* remote = context.remote()) {
    if (!options.request.version_only)
      CCTL_CHECK(addJobSettings(context, *remote, ServiceName(options.service)));
    return build ? deployCommitThroughMaster(context, *build, ServiceName(options.service))
                 : deployThroughMaster(context, *remote, options.from);
  }
  CCTL_TRY(ops::DeployRequest request, deployRequest(context, options));
  CCTL_TRY(const Inventory* inventory, context.inventory());
  const Manifest& first = inventory->services.at(inventory->processesOf(request.service).front());
  CCTL_TRY(request.version, versionToDeploy(*inventory, request.service, first,
                                            build ? build->version.str() : options.version));
  if (!context.inMaster()) context.foundAnew();  // a master never initializes the registry
  if (build) CCTL_CHECK(checkHostsBeforeBuild(context, *build, request));
  if (build || options.install_packages)
    CCTL_CHECK(providePackagesFor(context, request.service, options.install_packages));
  const DeployVersion deploy = std::bind_front(deployVersion, std::ref(context), options);
  Result<int> code = build ? deployCommit(context, *build, request, deploy) : deploy(request);
  if (code) storeMissingAlertSecrets(context);
  return code;
}

Result<int> runRollback(Context& context, const DeployOptions& options) {
  context.useDeployedManifests();
  CCTL_TRY(ops::DeployRequest request, deployRequest(context, options));
  std::optional<Version> version;
  if (!options.version.empty()) {
    CCTL_TRY(version, asUsage(parseVersion(options.version)));
  }
  request.spares_apply = context.hasLimitedToken();
  if (context.inMaster()) {
    const serve::Principal* token = context.backend()->reader();
    request.refuses_privilege = token == nullptr || !token->mayRestorePrivilege();
  }
  CCTL_TRY(ops::Operation * operation, context.operation());
  CCTL_TRY(const ops::RollbackOutcome outcome,
           ops::rollback(*operation, request, version, options.change));
  request.version = outcome.version;
  if (outcome.differs && !ops::combineOutcomes(outcome.processes).error)
    context.progress().warning(
        request.service.str(),
        fmt::format("runs as it was with {}; the inventory says otherwise by now, and the next "
                    "deploy or apply over SSH follows the inventory, as does a CI job with its own "
                    "settings",
                    outcome.version));
  return showRollback(context, request, outcome);
}

std::shared_ptr<DeployOptions> addDeployOptions(CLI::App& app) {
  auto options = std::make_shared<DeployOptions>();
  app.add_option("SERVICE", options->service);
  app.add_option("VERSION", options->version);
  app.add_flag("--skip-unreachable", options->request.skip_unreachable);
  app.add_flag("--no-rollback", options->no_rollback);
  app.add_option("--evidence", options->request.evidence);
  addBatchOption(app, options->request.batch);
  return options;
}

Run defineDeploy(CLI::App& app) {
  const std::shared_ptr<DeployOptions> options = addDeployOptions(app);
  ops::DeployRequest& request = options->request;
  app.add_flag("--force", request.force);
  app.add_flag("--version-only", request.version_only);
  app.add_flag("--timings", options->timings);
  app.add_flag("--without-data", request.without_data);
  app.add_flag("--accept-links", request.accept_links);
  app.add_flag("--canary-only", request.canary_only);
  app.add_flag("--run-hooks", request.repeat_hooks);
  app.add_flag("--install-packages", options->install_packages);
  CLI::Option* const from = app.add_option("--from", options->from.source)->group(kClientOptions);
  for (CLI::Option* option : addSourceOptions(app, from, options->from))
    option->group(kClientOptions);
  return [options](Context& context) { return runDeploy(context, *options); };
}

Run defineRollback(CLI::App& app) {
  const std::shared_ptr<DeployOptions> options = addDeployOptions(app);
  app.get_option("SERVICE")->required();
  app.add_flag("--interrupt", options->request.interrupts);
  app.add_option("--change", options->change)
      ->type_name("ID")
      ->excludes(app.get_option("VERSION"))
      ->check([](const std::string& id) {
        const bool is_valid = id.size() == ops::kChangeIdLength &&
                              id.find_first_not_of("0123456789abcdef") == std::string::npos;
        return is_valid ? "" : "expected the ID from a problem's advice, such as 3fa85f64";
      });
  return [options](Context& context) { return runRollback(context, *options); };
}

}  // namespace

std::vector<Command> deployCommands() {
  return {
      {"deploy",
       "Roll out a version, and roll back automatically if it fails",
       "Deploy",
       defineDeploy,
       {}},
      {"rollback",
       "Undo the last change of a service's version or settings",
       "Deploy",
       defineRollback,
       {}},
  };
}

}  // namespace cctl::cli
