#include "ops/commands/deploy_scope.h"

#include <algorithm>

#include "base/text.h"
#include "model/core/node_set.h"
#include "ops/artifacts/preflight.h"
#include "ops/artifacts/stage.h"
#include "ops/core/observe.h"
#include "ops/core/render_context.h"
#include "ops/core/secret_values.h"
#include "ops/engine/port_holders.h"
#include "ops/plan/handovers.h"

namespace cctl::ops {
namespace {

void addMissing(std::vector<HostName>& hosts, const std::vector<HostName>& more) {
  std::set<HostName> present(hosts.begin(), hosts.end());
  for (const HostName& host : more)
    if (present.insert(host).second) hosts.push_back(host);
}

bool readsSecretSources(const Deployment& d) {
  return d.request.action == "deploy" || d.request.action == "apply";
}

Result<SecretValues> loadSecrets(const Deployment& d) {
  return secretsFor(d.operation, d.inventory, d.manifest,
                    readsSecretSources(d) ? SecretsFrom::kSources : SecretsFrom::kHosts,
                    d.hasHooks() ? DeployHooks::kInclude : DeployHooks::kSkip);
}

// The desired state as it will be once interrupted moves are recorded.
Result<Desired> readFollowed(const Deployment& d) {
  CCTL_TRY(const Desired desired, readDesired(d.operation.registers, d.request.service));
  if (desired.rolling_to.empty() || d.isMove()) return desired;
  CCTL_TRY(Snapshot snapshot,
           observeService(d.operation, d.request.service, allHosts(d.operation.inventory())));
  std::vector<StateDifference> moves = findDifferences(snapshot, nullptr);
  std::erase_if(moves,
                [](const StateDifference& one) { return one.kind != Wrong::kUnrecordedMove; });
  recordDifferences(std::move(moves), {}).apply(snapshot.desired);
  return std::move(snapshot.desired);
}

// Moves keep the source's copy, so several hosts may have one.
std::optional<HostName> hostWithNewestData(Operation& operation, const InstanceId& id,
                                           const std::vector<HostConnection*>& hosts) {
  const auto found = callEach<protocol::DataInfo>(operation, hosts, [&](const HostConnection&) {
    return protocol::DataInfoRequest{operation.ref(id)};
  });
  std::optional<size_t> newest;
  for (size_t i = 0; i < hosts.size(); ++i)
    if (found[i] && !found[i]->empty &&
        (!newest || found[i]->written_at > found[*newest]->written_at))
      newest = i;
  return newest ? std::optional(hosts[*newest]->name) : std::nullopt;
}

// Adds the stateful instances that are to be placed again, each on the host with its newest data.
Placement withKeptData(const Deployment& d, Placement placed, const std::set<HostName>& drained) {
  const int count = d.manifest.stateful ? d.manifest.place.count.value_or(0) : 0;
  if (std::ssize(placed) >= count) return placed;
  HostErrors unreachable;
  const auto hosts =
      connectedOf(d.operation.fleet, eligibleHosts(d.inventory, d.manifest), unreachable);
  for (InstanceId id{d.request.service, 0}; id.index < count && std::ssize(placed) < count;
       ++id.index) {
    if (std::any_of(placed.begin(), placed.end(),
                    [&](const Placed& one) { return one.instance == id; }))
      continue;
    const std::optional<HostName> host = hostWithNewestData(d.operation, id, hosts);
    if (host && drained.contains(*host))
      d.operation.warnOnce(id.text(),
                           fmt::format("starts without its data on {}, which is drained", *host));
    else if (host)
      placed.push_back({id, *host});
  }
  std::sort(placed.begin(), placed.end());
  return placed;
}

Result<Placement> placeWith(const Deployment& d, const Placement& before, const HostLoad& load,
                            const std::set<HostName>& drained) {
  CCTL_TRY(
      std::set<HostName> closed,
      hostsUsingFixedPorts(d.operation.registers, d.operation.inventory().services, d.manifest));
  closed.insert(drained.begin(), drained.end());
  auto placement = placeInstances(d.inventory, d.manifest, before, load, closed);
  // If no other host is left, a later check names the holder of the port.
  return placement ? placement : placeInstances(d.inventory, d.manifest, before, load, drained);
}

Result<Placement> placeAll(const Deployment& d, const Scope& scope) {
  const DeployRequest& request = d.request;
  if (d.isMove()) {
    if (scope.desired.version != request.version.str())
      return fail(Code::kStalePlan, "{}: nothing was moved: {} was deployed meanwhile",
                  request.service, scope.desired.version);
    Placement moved;
    for (const auto& [index, host] : request.moves)
      moved.push_back({{request.service, index}, host});
    return moved;
  }
  CCTL_TRY(const std::set<HostName> drained, readDrained(d.operation.registers));
  const Placement before = withKeptData(d, scope.before, drained);
  CCTL_TRY(Placement placement, placeWith(d, before, request.load.value_or(HostLoad()), drained));
  // The load decides only where new instances go, and it costs a read of every service.
  if (request.load ||
      std::includes(before.begin(), before.end(), placement.begin(), placement.end()))
    return placement;
  CCTL_TRY(const auto all, readAllDesired(d.operation.registers));
  return placeWith(d, before, loadBeside(request.service, placementsOf(all)), drained);
}

// An instance runs again if a move names it, or if it leaves the host whose drain had stopped it.
Result<bool> isReleased(const Deployment& d, const Scope& scope, int index) {
  if (d.isMove()) return d.request.moves.contains(index);
  for (const Move& move : movesBetween(scope.before, scope.placement)) {
    if (move.id.index != index) continue;
    CCTL_TRY(const HostMark mark, readHostMark(d.operation.registers, move.from));
    return std::count(mark.stopped.begin(), mark.stopped.end(), move.id) > 0;
  }
  return false;
}

// Returns how many unreachable hosts `--without-data` abandons.
Result<size_t> addHandovers(const Deployment& d, Scope& scope) {
  const HandoverRules rules{d.isStateful(), d.manifest.isJob(), d.request.without_data};
  const std::vector<Move> moves = movesBetween(scope.before, scope.placement);
  std::set<HostName> lost;
  size_t abandoned = 0;
  for (const Move& move : rules.stateful ? moves : std::vector<Move>()) {
    if (d.operation.inventory().findHost(move.from) == nullptr) {
      lost.insert(move.from);
    } else if (const auto host = d.operation.fleet.await(move.from); !host) {
      if (host.error().code == Code::kCancelled) return fail(host.error());
      if (lost.insert(move.from).second) ++abandoned;
    }
  }
  CCTL_TRY(scope.handovers, findHandovers(moves, rules, lost));
  return abandoned;
}

// Orphans on other hosts are removed too. Nothing belongs there, so none has to be reachable.
void addHostsWithOrphans(const Deployment& d, const std::vector<HostName>& concerned,
                         Scope& scope) {
  const std::set<HostName> known(concerned.begin(), concerned.end());
  std::vector<HostName> others = eligibleHosts(d.inventory, d.manifest);
  addMissing(others,
             std::vector<HostName>(scope.desired.left_on.begin(), scope.desired.left_on.end()));
  std::erase_if(others, [&](const HostName& host) {
    return known.contains(host) || d.operation.inventory().findHost(host) == nullptr;
  });
  HostErrors unreachable;
  const auto connected = connectedOf(d.operation.fleet, others, unreachable);
  const auto reports = probeAll(d.operation, connected, d.request.service.str());
  for (const HostConnection* host : scope.hosts) scope.observed.insert(host->name);
  for (HostConnection* host : connected) {
    const Result<HostReport>& report = reports.at(host->name);
    if (report) scope.observed.insert(host->name);
    if (report && !report->instances.empty()) scope.hosts.push_back(host);
  }
}

Result<void> addHosts(const Deployment& d, Scope& scope) {
  std::vector<HostName> all;
  for (const Placed& placed : scope.placement) all.push_back(placed.host);
  for (const Placed& placed : scope.before)
    if (d.concerns(placed.instance.index) &&
        d.operation.inventory().findHost(placed.host) != nullptr)
      all.push_back(placed.host);
  std::vector<HostName> concerned;
  addMissing(concerned, all);
  CCTL_TRY(ConcernedHosts usable, awaitConcerned(d.operation, concerned, scope.most_unreachable));
  scope.hosts = std::move(usable.connected);
  scope.skipped = std::move(usable.skipped);
  for (const Placed& placed : scope.placement)
    if (d.isMove() && scope.isSkipped(placed.host))
      return fail(Code::kUnreachable, "nothing was moved: {} cannot go to {}, which is unreachable",
                  placed.instance, placed.host);
  addHostsWithOrphans(d, concerned, scope);
  return {};
}

// A shim that is not root can start services only as itself.
Result<void> checkUser(const Deployment& d, const Scope& scope) {
  const std::string& user = d.manifest.user;
  std::vector<std::string> unable;
  std::string login;
  for (const HostConnection* host : scope.targets()) {
    if (user.empty() || host->hello.uid == 0 || user == host->hello.user) continue;
    unable.push_back(host->name.str());
    login = host->hello.user;
  }
  if (unable.empty()) return {};
  return fail(Code::kBadInput,
              "{} is to run as {}, and the shim of {} runs as {}, which cannot become another "
              "user: bootstrap with `become: sudo`, log in as {}, or remove `user`",
              d.request.service, user, foldNodeSet(unable), login, user);
}

Result<void> pushToTargets(const Deployment& d, Scope& scope) {
  const std::vector<HostConnection*> targets = scope.targets();
  const bool again = std::exchange(scope.pushed, targets) == targets;
  if (!again)
    d.operation.events.phase(fmt::format("pushing {} {} to {}", d.request.service,
                                         d.request.version, counted(targets.size(), "host")));
  d.operation.reached("push");
  const std::string spec = canonicalSpec(d.inventory, d.manifest, d.request.version);
  CCTL_CHECK(stageRelease(d.operation, {d.release, d.manifest, spec, again}, targets));
  if (!again && !d.isMove()) stageOnStandbys(d.operation, {d.release, d.manifest, spec}, targets);
  return {};
}

}  // namespace

bool Deployment::isStateful() const {
  const Manifest* today = operation.inventory().findService(request.service);
  return manifest.stateful || (today != nullptr && today->stateful);
}

bool Deployment::hasHooks() const {
  return request.action == "deploy" && (manifest.hooks.pre_deploy || manifest.hooks.post_deploy);
}

bool Scope::isSkipped(const HostName& host) const {
  return std::count(skipped.begin(), skipped.end(), host) > 0;
}

std::vector<HostConnection*> Scope::targets() const {
  std::set<HostName> names;
  for (const Placed& placed : placement) names.insert(placed.host);
  std::vector<HostConnection*> found = hosts;
  std::erase_if(found, [&](const HostConnection* host) { return !names.contains(host->name); });
  return found;
}

Placement Scope::wholePlacement(const Deployment& deployment) const {
  return deployment.isMove() ? withMoved(before, placement) : placement;
}

Result<void> connectForDeploy(const Deployment& deployment) {
  const Deployment& d = deployment;
  if (!d.isMove() && !d.release.isDigestOnly())
    CCTL_CHECK(checkProgram(d.manifest, d.release.info));
  if (readsSecretSources(d) && d.operation.secrets.runs_sources) CCTL_CHECK(loadSecrets(d));
  const Inventory& inventory = d.operation.inventory();
  if (!d.request.dry_run)
    d.operation.events.phase("connecting to " + counted(inventory.hosts.size(), "host"));
  std::vector<HostName> order = inventory.registry_hosts;
  addMissing(order, eligibleHosts(inventory, d.manifest));
  addMissing(order, allHosts(inventory));
  d.operation.fleet.begin(order, Need::kPlaced);
  return {};
}

Result<Scope> findScope(const Deployment& deployment) {
  const Deployment& d = deployment;
  Scope scope;
  CCTL_TRY(scope.desired, readFollowed(d));
  scope.before = placementOf(d.request.service, scope.desired);
  CCTL_TRY(scope.placement, placeAll(d, scope));
  const std::vector<std::string> clashes =
      checkFixedPorts(d.operation.inventory(), scope.placement);
  if (!clashes.empty()) return fail(Code::kBadInput, "{}", clashes.front());
  for (const auto& [index, held] : scope.desired.held) {
    CCTL_TRY(const bool is_released, isReleased(d, scope, index));
    (is_released ? scope.released : scope.held).push_back(index);
  }
  CCTL_TRY(const size_t abandoned, addHandovers(d, scope));
  // A move has no budgets: it is done or not.
  const auto budget = static_cast<size_t>(d.isMove() ? 0 : d.manifest.upgrade.max_unreachable);
  scope.most_unreachable = d.request.skip_unreachable ? kAnyNumber : abandoned + budget;
  CCTL_CHECK(addHosts(d, scope));
  CCTL_CHECK(checkUser(d, scope));
  CCTL_TRY(scope.context.secrets, loadSecrets(d));
  CCTL_TRY(scope.context.peers,
           peersFor(d.operation, d.inventory, d.manifest, scope.wholePlacement(d)));
  return scope;
}

Result<Scope> pushRelease(const Deployment& deployment, Scope scope) {
  for (;;) {
    const Result<void> pushed = pushToTargets(deployment, scope);
    if (pushed) return scope;
    if (scope.most_unreachable == 0 || !deployment.operation.fleet.noteLost(scope.hosts))
      return fail(pushed.error());
    CCTL_TRY(scope, findScope(deployment));
  }
}

RunSetting settingOf(const Deployment& deployment, const Scope& scope) {
  return {&deployment.inventory, &deployment.manifest, deployment.request.version,
          deployment.release.info.digest, &scope.context};
}

Limits limitsOf(const Deployment& deployment, const Scope& scope) {
  const DeployRequest& request = deployment.request;
  return {.skipped = scope.skipped,
          .most_unreachable = deployment.isMove() ? scope.skipped.size() : scope.most_unreachable,
          .tolerates_stale_views = request.skip_unreachable,
          .budgeted = !deployment.isMove(),
          .roll_back = request.roll_back,
          .resumes = !deployment.isMove() && scope.desired.rolling_to == request.version.str()};
}

}  // namespace cctl::ops
