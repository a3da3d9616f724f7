#include "ops/commands/deploy_intent.h"

#include <algorithm>

#include "model/render/shadowed.h"
#include "ops/artifacts/image_checks.h"
#include "ops/artifacts/preflight.h"
#include "ops/commands/deploy_origin.h"
#include "ops/commands/deploy_placement.h"
#include "ops/core/contacts.h"
#include "ops/core/observe.h"
#include "ops/core/render_context.h"
#include "ops/core/value_keepers.h"
#include "ops/plan/desired_edits.h"
#include "ops/plan/handovers.h"
#include "ops/plan/targets.h"

namespace cctl::ops {
namespace {

Result<SecretValues> loadSecrets(const Deployment& d) {
  return secretsFor(d.operation, d.inventory, d.manifest,
                    d.appliesCheckout() ? SecretsFrom::kSources : SecretsFrom::kHosts,
                    d.hasHooks() ? DeployHooks::kInclude : DeployHooks::kSkip);
}

// A master reads no source, so it finishes an open rollout with the secrets that were staged for
// it.
Result<SecretValues> secretsOfDeploy(const Deployment& d, const Desired& desired,
                                     RunSetting setting) {
  if (d.operation.secrets.runs_sources || d.request.purpose != Purpose::kRelease ||
      desired.rolling_to != d.request.version.str())
    return loadSecrets(d);
  setting.values = stagedRevision(desired);
  CCTL_TRY(RolloutValues staged, recordedValues(d.operation, setting, {}, DeployHooks::kInclude));
  return std::move(staged.secrets);
}

Result<void> addContext(const Deployment& d, const Desired& desired, Intent& intent) {
  if (d.isMove()) {
    intent.setting.values = targetOf(desired, d.request.moves.begin()->first).values;
    CCTL_TRY(intent.setting, withDeployedContext(d.operation, intent.setting, intent.instances));
    return {};
  }
  const auto context = std::make_shared<RenderContext>();
  CCTL_TRY(context->secrets, secretsOfDeploy(d, desired, intent.setting));
  CCTL_TRY(context->peers, peersFor(d.operation, d.inventory, d.manifest, intent.instances));
  CCTL_TRY(context->variables, variablesOfRollback(d, desired, intent));
  intent.setting.context = context;
  return {};
}

// The desired state as it will be once interrupted moves are recorded.
Result<Desired> readFollowed(const Deployment& d) {
  CCTL_TRY(Desired desired, readDesired(d.operation.registers, d.request.service));
  if (desired.rolling_to.empty() || d.isMove()) return desired;
  CCTL_TRY(const Snapshot snapshot,
           observeService(d.operation, d.request.service, allHosts(d.operation.inventory())));
  std::vector<StateDifference> moves = findDifferences(snapshot, nullptr);
  std::erase_if(moves,
                [](const StateDifference& one) { return one.kind != Wrong::kUnrecordedMove; });
  desired = snapshot.desired;
  recordDifferences(std::move(moves), snapshot).apply(desired);
  return desired;
}

// Adds what follows from instances that change their host: a stopped one runs again if a move names
// it, or if it leaves the host whose drain had stopped it. `--without-data` abandons unreachable
// hosts.
Result<void> addMoves(const Deployment& d, const Desired& desired, const std::vector<Move>& moves,
                      Intent& intent) {
  for (const auto& [index, host] : d.request.moves) intent.released.insert(index);
  std::set<HostName> lost;
  for (const Move& move : moves) {
    if (desired.held.contains(move.id.index)) {
      CCTL_TRY(const HostMark mark, readHostMark(d.operation.registers, move.from));
      if (std::ranges::count(mark.stopped, move.id) > 0) intent.released.insert(move.id.index);
    }
    if (!intent.stateful) continue;
    if (d.operation.inventory().findHost(move.from) == nullptr) {
      lost.insert(move.from);
    } else if (const auto host = d.operation.fleet.await(move.from); !host) {
      if (host.error().code == Code::kCancelled) return fail(host.error());
      if (!lost.insert(move.from).second) continue;
      if (!d.request.skip_unreachable) ++intent.limits.most_unreachable;
      // It may have taken new writes while the command waited for the lock.
      if (d.request.without_data && d.operation.registers.leaseOn(move.id.service) != nullptr &&
          d.operation.fleet.connectAgain(move.from, d.operation.cancel, Need::kPlaced))
        return fail(Code::kRefused, "{} was not moved: {} is back; run the same command again",
                    move.id, move.from);
    }
  }
  CCTL_TRY(
      intent.handovers,
      findHandovers(moves, {intent.stateful, d.manifest.isJob(), d.request.without_data}, lost));
  return {};
}

// Orphans on other hosts are removed too. Nothing belongs there, so none has to be reachable.
Result<void> addHosts(const Deployment& d, const Desired& desired, const Placement& before,
                      Intent& intent) {
  const Inventory& inventory = d.operation.inventory();
  Placement concerned = intent.instances;
  for (const Placed& one : before)
    if ((!d.isMove() || d.request.moves.contains(one.instance.index)) &&
        inventory.findHost(one.host) != nullptr)
      concerned.push_back(one);
  CCTL_TRY(ConcernedHosts usable,
           awaitConcerned(d.operation, hostsOf(concerned), intent.limits.most_unreachable));
  intent.hosts = namesOf(usable.connected);
  intent.limits.skipped = std::move(usable.skipped);
  if (d.isMove()) intent.limits.most_unreachable = intent.limits.skipped.size();
  for (const auto& [id, host] : intent.instances)
    if (d.isMove() && intent.skips(host))
      return fail(Code::kUnreachable, "nothing was moved: {} cannot go to {}, which is unreachable",
                  id, host);
  std::vector<HostName> others = eligibleHosts(d.inventory, d.manifest);
  for (const std::string& host : desired.left_on) others.emplace_back(host);
  others = inUseAmong(d.operation.fleet, {others.begin(), others.end()});
  intent.other_hosts = namesOf(connectedOf(d.operation.fleet, others));
  return {};
}

// A canary changes no placement, so that a rollback has only instances to replace.
Result<size_t> canarySize(const Deployment& d, const Desired& desired,
                          const NewPlacement& placement) {
  if (!d.request.has_canary) return 0;
  if (desired.spec_digest.empty() || placement.before.empty())
    return fail(Code::kUsage, "{} is not deployed yet; deploy it without --canary-only",
                d.request.service);
  if (placement.before != placement.after)
    return fail(Code::kUsage,
                "{0}: nothing was changed: --canary-only cannot add, move or remove instances; run "
                "'clusterctl apply {0}' first",
                d.request.service);
  return d.manifest.upgrade.canary.value_or(Batch()).of(static_cast<int>(placement.after.size()));
}

// A shim that is not root can start services only as itself.
Result<void> checkUser(const Deployment& d, const Intent& intent) {
  const std::string user = d.manifest.hostUser();
  std::vector<std::string> unable;
  std::string login;
  for (const HostConnection* host : d.targets(intent)) {
    if ((user.empty() && !d.manifest.hasAutoAccount()) || host->hello.uid == 0 ||
        user == host->hello.user)
      continue;
    unable.push_back(host->name.str());
    login = host->hello.user;
  }
  if (unable.empty()) return {};
  if (user.empty())
    return fail(Code::kBadInput,
                "{} has `user: auto`, and the shim of {} runs as {}, which cannot create accounts: "
                "bootstrap with `become: sudo`, or remove `user`",
                d.request.service, foldNodeSet(unable), login);
  return fail(Code::kBadInput,
              "{} is to run as {}, and the shim of {} runs as {}, which cannot become another "
              "user: bootstrap with `become: sudo`, log in as {}, or remove `user`",
              d.request.service, user, foldNodeSet(unable), login, user);
}

}  // namespace

Result<void> connectForDeploy(const Deployment& d) {
  if (!d.isMove() && !d.release.isDigestOnly())
    CCTL_CHECK(checkProgram(d.manifest, d.release.asStored()));
  CCTL_CHECK(checkImageConfig(d.manifest, d.release));
  if (d.hasHooks() && !d.release.isDigestOnly())
    CCTL_CHECK(checkHookPrograms(d.manifest, d.release.asStored()));
  if (d.appliesCheckout() && d.operation.secrets.runs_sources) CCTL_CHECK(loadSecrets(d));
  if (d.appliesCheckout())
    for (const Problem& one : findShadowedSettings(d.inventory, d.manifest))
      d.operation.warnOnce("", one.text());
  const Inventory& inventory = d.operation.inventory();
  if (!d.request.dry_run) d.operation.events.phase("connecting to the hosts");
  d.operation.fleet.begin(inventory.registry_hosts, Need::kPlaced);
  if (!d.manifest.place.count)
    d.operation.fleet.begin(eligibleHosts(inventory, d.manifest), Need::kPlaced);
  if (d.operation.answers == nullptr)  // a plan of many services has asked for all of them
    connectForChange(d.operation, {d.request.service}, Need::kPlaced);
  return {};
}

Result<Intent> findIntent(const Deployment& d) {
  const DeployRequest& request = d.request;
  Intent intent{d.isMove() ? Action::kMove : Action::kDeploy,
                {&d.inventory, &d.manifest, request.version, d.release.info.digest}};
  CCTL_TRY(const Desired desired, readFollowed(d));
  CCTL_TRY(const NewPlacement placement, placeAll(d, desired));
  intent.instances = placement.after;
  if (const auto clashes = checkFixedPorts(d.operation.inventory(), intent.instances);
      !clashes.empty())
    return fail(Code::kBadInput, "{}", clashes.front());
  intent.force = request.force;
  intent.is_rollback = request.purpose == Purpose::kRollback;
  intent.without_data = request.without_data;
  if (d.has_siblings) intent.application = d.inventory.applicationOf(request.service).str();
  intent.needs_come_first =
      request.needs_come_first || std::ranges::any_of(d.manifest.depends_on, [&](const auto& one) {
        return d.earlier.contains(one);
      });
  if (request.canary_only) {
    CCTL_TRY(intent.canary_only, canarySize(d, desired, placement));
  }
  intent.stateful = d.isStateful();
  // A move has no budgets: it is done or not.
  const auto budget = static_cast<size_t>(d.isMove() ? 0 : d.manifest.upgrade.max_unreachable);
  intent.limits = {.most_unreachable = std::max(request.mayMiss(), budget),
                   .tolerates_stale_views = request.skip_unreachable,
                   .budgeted = !d.isMove(),
                   .roll_back = request.roll_back,
                   .resumes = !d.isMove() && desired.rolling_to == request.version.str()};
  const Placement& before = placement.before;
  CCTL_CHECK(addMoves(d, desired, movesBetween(before, intent.instances), intent));
  CCTL_CHECK(addHosts(d, desired, before, intent));
  CCTL_CHECK(checkUser(d, intent));
  CCTL_CHECK(addContext(d, desired, intent));
  return intent;
}

}  // namespace cctl::ops
