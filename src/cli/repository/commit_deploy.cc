#include "cli/repository/commit_deploy.h"

#include <algorithm>
#include <random>

#include "cli/commands/ingress_deploy.h"
#include "cli/environments.h"
#include "cli/exit_codes.h"
#include "cli/remote/job_checkout.h"
#include "cli/remote/remote_deploy.h"
#include "cli/remote/remote_run.h"
#include "cli/repository/build_preflight.h"
#include "cli/repository/build_variables.h"
#include "cli/repository/lost_commit.h"
#include "ops/artifacts/source_commit.h"
#include "ops/core/command_snapshot.h"
#include "ops/state/history.h"
#include "ops/state/records.h"
#include "release/automatic_builds.h"
#include "release/store_users.h"
#include "serve/api/broadcast.h"

namespace cctl::cli {
namespace {

// An environment that shares the store, and has no record there, may use any build.
Result<void> markForTrimming(Context& context, const CommitBuild& build) {
  CCTL_TRY(const Inventory* inventory, context.inventory());
  CCTL_TRY(const auto uses, release::readStoreUses(inventory->releases, build.application));
  auto neighbors = clustersSharingStore(*inventory);
  for (const std::string& cluster : neighbors[build.application])
    if (!uses.contains(cluster)) return {};
  return release::markAutomatic(build.store, build.application, build.version);
}

// For the upload and the rollout of another job.
constexpr Millis kOtherJobTime = std::chrono::minutes(10);
// A version that is known, but on no host, is either still on its way or pruned.
constexpr Millis kArrivalTime{30'000};
constexpr int kMostUploads = 6;

// The pause is random, so that two jobs whose uploads have collided do not collide again.
Result<void> pauseBeforeRetry(Context& context, int attempt) {
  const Millis pause(500 + std::random_device()() % (1000U << std::min(attempt, 4)));
  if (serve::pauseFor(pause, context.cancel())) return {};
  return fail(Code::kCancelled, "interrupted");
}

Error lostBuild(const CommitBuild& build, bool was_deployed = false) {
  return {Code::kNotFound,
          fmt::format("{0} {1} was {2} before, but no reachable host has it; run 'clusterctl "
                      "release build {0} NEWVERSION', and deploy that version",
                      build.application, build.version, was_deployed ? "deployed" : "built")};
}

// Empty if the store lacks it.
std::string storedDigest(const CommitBuild& build) {
  const auto stored = build.store.load(build.application, build.version);
  return stored ? stored->digest : "";
}

// Empty if the registry lacks the version, or cannot be read, as in a new cluster.
std::string registeredDigest(ops::Operation& operation, const CommitBuild& build) {
  for (const ServiceName& process : operation.inventory().processesOf(build.application)) {
    const auto digest = ops::readReleaseDigest(operation.registers, process, build.version);
    if (!digest) break;
    if (*digest) return **digest;
  }
  return "";
}

struct DeployedBeforeBuild {
  std::string digest{};  // see registeredDigest()
  bool has_ingress = false;
  std::optional<ops::GitCommit> running{};
};

// Reads the registry once, and refuses to replace another application.
Result<DeployedBeforeBuild> checkRegistryBeforeBuild(ops::Operation& operation,
                                                     const CommitBuild& build) {
  const Inventory& inventory = operation.inventory();
  const ServiceName ingress(kIngressService);
  const ServiceName first = inventory.processesOf(build.application).front();
  registry::ReadSet wanted{.keys = {"ingress", "desired/" + ingress.str(), "desired/" + first.str(),
                                    ops::commitsKey(first)}};
  for (const ServiceName& process : inventory.processesOf(build.application))
    wanted.keys.insert(ops::releaseKey(process, build.version));
  operation.fleet.begin(inventory.registry_hosts, ops::Need::kShim);
  const auto snapshot = ops::CommandSnapshot::read(operation, wanted);
  if (!snapshot) return {};  // a new cluster has no registry
  ops::Operation& seen = (*snapshot)->operation();
  CCTL_CHECK(checkSameApplication(seen, build));
  const Result<ops::Desired> proxies = ops::readDesired(seen.registers, ingress);
  const std::string running =
      ops::readDesired(seen.registers, first).value_or(ops::Desired()).version;
  return DeployedBeforeBuild{
      .digest = registeredDigest(seen, build),
      .has_ingress = proxies && !proxies->version.empty(),
      .running =
          ops::readCommits(seen.registers, first).value_or(ops::CommitLog()).sourceOf(running)};
}

// Whether the history has a deploy of it. Then its upload is over, and waiting for it is useless.
bool wasDeployedBefore(ops::Operation& operation, const CommitBuild& build) {
  for (const ServiceName& process : operation.inventory().processesOf(build.application))
    if (const auto history = ops::readHistory(operation.registers, process, ops::kHistoryKept))
      for (const ops::HistoryEntry& entry : history->entries)
        if (entry.change.to == build.version.str()) return true;
  return false;
}

// A dry run only says that it would.
Result<void> buildForDeploy(Context& context, const CommitBuild& build) {
  CCTL_TRY(const Inventory* inventory, context.inventory());
  if (inventory->sign_off.required)
    return fail(Code::kRefused,
                "{0} {1} needs sign-off, so deploy does not build it; run 'clusterctl release "
                "build {0}', and have it signed with 'clusterctl release sign {0} {1}'",
                build.application, build.version);
  if (!context.globals().dry_run) {
    CCTL_CHECK(runBuild(context, build));
    return markForTrimming(context, build);
  }
  context.printDryRun(fmt::format("build {} {}, and deploy it", build.application, build.version));
  return {};
}

// Fetches it into the store. It replaces another build there, unless somebody has signed that.
Result<void> takeClusterBuild(Context& context, const CommitBuild& build, Millis patience) {
  CCTL_TRY(ops::Operation * operation, context.operation());
  const bool is_automatic = !build.isStored();
  if (const auto own = build.store.load(build.application, build.version)) {
    CCTL_TRY(const auto signatures, build.store.signatures(*own));
    if (!signatures.empty()) return {};
    CCTL_CHECK(build.store.remove(build.application, build.version));
  }
  context.progress().phase(
      fmt::format("using the cluster's build of {} {}", build.application, build.version));
  const Deadline deadline = Deadline::in(patience);
  bool was_deployed = false;
  for (int attempt = 0;; ++attempt) {
    const auto found = ops::resolveRelease(*operation, build.application, build.version, {}, false);
    // The cluster has no record of the commit if the job that uploaded it was refused.
    if (found && build.isStored())
      CCTL_CHECK(ops::writeSourceCommit(build.store, found->asStored(), build.tree.head));
    if (found && is_automatic && build.isStored()) return markForTrimming(context, build);
    if (found) return {};
    if (found.error().code != Code::kNotFound) return fail(found.error());
    if (was_deployed || deadline.passed()) return fail(lostBuild(build, was_deployed));
    // One more attempt follows, because that deploy may have ended just now.
    was_deployed = attempt == 0 && wasDeployedBefore(*operation, build);
    CCTL_CHECK(pauseBeforeRetry(context, attempt));
  }
}

bool usesIngress(const Inventory& inventory, const ServiceName& name) {
  return inventory.ingress &&
         std::ranges::any_of(inventory.processesOf(name), [&](const ServiceName& process) {
           return !inventory.services.at(process).routes.empty();
         });
}

Result<void> deployMissingIngress(Context& context, const ops::DeployRequest& request) {
  CCTL_TRY(ops::Operation * operation, context.operation());
  // A release that lacks its sign-off must change nothing.
  if (operation->inventory().sign_off.required)
    CCTL_CHECK(
        ops::resolveRelease(*operation, request.service, request.version, {}, request.dry_run));
  operation->fleet.begin(operation->inventory().registry_hosts, ops::Need::kPlaced);
  CCTL_TRY(const ops::Desired desired,
           ops::readDesired(operation->registers, ServiceName(kIngressService)));
  if (!desired.version.empty()) return {};
  ops::RolloutOptions options{ops::ChangeOptions(request)};
  options.orders_certificates = true;  // for `serve.route`
  if (!request.dry_run) return deployIngress(context, options);
  context.progress().phase("would deploy the ingress");
  return {};
}

}  // namespace

Result<int> deployCommit(Context& context, const CommitBuild& build, ops::DeployRequest request,
                         const DeployVersion& deploy) {
  CCTL_TRY(ops::Operation * operation, context.operation());
  request.procfile = build.procfile;
  request.orders_certificates = usesIngress(operation->inventory(), request.service);
  if (!context.globals().has_lock_wait) request.lock_wait = kOtherJobTime;
  CCTL_TRY(const DeployedBeforeBuild before, checkRegistryBeforeBuild(*operation, build));
  CCTL_CHECK(checkRunningCommitStays(context, build, before.running, [&] {
    return readDeployers(*operation, operation->inventory().processesOf(build.application).front());
  }));
  const std::string& known = before.digest;
  if (known.empty()) warnOfBuildVariables(context, build);
  if (known.empty() && !build.isStored()) {
    CCTL_CHECK(buildForDeploy(context, build));
    if (request.dry_run) return kExitOk;
  } else if (!known.empty() && known != storedDigest(build) && !request.dry_run) {
    CCTL_CHECK(takeClusterBuild(context, build, kArrivalTime));
  }
  if (request.orders_certificates && !before.has_ingress)
    CCTL_CHECK(deployMissingIngress(context, request));
  Result<int> code = deploy(request);
  if (code || code.error().code != Code::kRefused || !known.empty() || request.dry_run) return code;
  const std::string winner = registeredDigest(*operation, build);
  if (winner.empty() || winner == storedDigest(build)) return code;
  CCTL_CHECK(takeClusterBuild(context, build, kOtherJobTime));
  return deploy(request);
}

Result<int> deployCommitThroughMaster(Context& context, const CommitBuild& build,
                                      const ServiceName& service) {
  CCTL_TRY(const Inventory* inventory, context.inventory());
  Remote& remote = *context.remote();
  remote.call.operands = {service.str(), build.version.str()};
  remote.call.checkout = describeJobCheckout(*inventory, service, build.tree.head, build.procfile);
  if (!context.globals().has_lock_wait) remote.call.lock_wait = formatDuration(kOtherJobTime);
  const auto ask = [&] { return digestInCluster(context, remote.masters, service, build.version); };
  CCTL_TRY(std::string known, ask());
  CCTL_CHECK(checkRunningCommitStays(
      context, build, runningCommitInCluster(context, remote.masters, service), [&] {
        return askForDeployers(context, remote.masters, inventory->processesOf(service).front());
      }));
  if (known.empty()) warnOfBuildVariables(context, build);
  if (known.empty() && !build.isStored()) {
    CCTL_CHECK(buildForDeploy(context, build));
    if (remote.call.dry_run) return kExitOk;
    CCTL_TRY(known, ask());
  }
  for (int attempt = 0;; ++attempt) {
    const bool is_own = known.empty() || known == storedDigest(build);
    bool has_lost_upload = false;
    Result<int> code =
        is_own ? deployThroughMaster(context, remote, {}, &has_lost_upload, build.procfile)
               : changeThroughMaster(context, remote);
    if (code || remote.call.dry_run || context.cancel().cancelled()) return code;
    // Hosts list another job's upload before a master accepts its version.
    const bool is_arriving = !known.empty() && code.error().code == Code::kNotFound;
    const bool is_overtaken =
        known.empty() && code.error().code == Code::kRefused && !ask().value_or("").empty();
    if (!is_arriving && !is_overtaken && !has_lost_upload) return code;
    if (attempt == kMostUploads) return fail(is_arriving ? lostBuild(build) : code.error());
    context.progress().phase("another job may be uploading this commit; trying again");
    CCTL_CHECK(pauseBeforeRetry(context, attempt));
    CCTL_TRY(known, ask());
  }
}

}  // namespace cctl::cli
