#include "ops/commands/deploy_intent.h"

#include <algorithm>

#include "base/text.h"
#include "ops/artifacts/preflight.h"
#include "ops/core/observe.h"
#include "ops/core/render_context.h"
#include "ops/engine/port_holders.h"
#include "ops/plan/desired_edits.h"
#include "ops/plan/handovers.h"

namespace cctl::ops {
namespace {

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
  const auto hosts = connectedOf(d.operation.fleet, eligibleHosts(d.inventory, d.manifest));
  for (InstanceId id{d.request.service, 0}; id.index < count && std::ssize(placed) < count;
       ++id.index) {
    if (std::ranges::count(placed, id, &Placed::instance) > 0) continue;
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

Result<Placement> placeAll(const Deployment& d, const Desired& desired) {
  const DeployRequest& request = d.request;
  if (d.isMove()) {
    if (desired.version != request.version.str())
      return fail(Code::kStalePlan, "{}: nothing was moved: {} was deployed meanwhile",
                  request.service, desired.version);
    Placement moved;
    for (const auto& [index, host] : request.moves)
      moved.push_back({{request.service, index}, host});
    return moved;
  }
  CCTL_TRY(const std::set<HostName> drained, readDrained(d.operation.registers));
  const Placement before = withKeptData(d, placementOf(request.service, desired), drained);
  CCTL_TRY(Placement placement, placeWith(d, before, request.load.value_or(HostLoad()), drained));
  // The load decides only where new instances go, and it costs a read of every service.
  if (request.load ||
      std::includes(before.begin(), before.end(), placement.begin(), placement.end()))
    return placement;
  CCTL_TRY(const auto all, readAllDesired(d.operation.registers));
  return placeWith(d, before, loadBeside(request.service, placementsOf(all)), drained);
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
      if (lost.insert(move.from).second && !d.request.skip_unreachable)
        ++intent.limits.most_unreachable;
    }
  }
  CCTL_TRY(
      intent.handovers,
      findHandovers(moves, {intent.stateful, d.manifest.isJob(), d.request.without_data}, lost));
  return {};
}

// Orphans on other hosts are removed too. Nothing belongs there, so none has to be reachable.
Result<void> addHosts(const Deployment& d, const Desired& desired, Intent& intent) {
  const Inventory& inventory = d.operation.inventory();
  Placement concerned = intent.instances;
  for (const Placed& one : placementOf(d.request.service, desired))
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
  std::erase_if(others, [&](const HostName& host) { return inventory.findHost(host) == nullptr; });
  intent.other_hosts = namesOf(connectedOf(d.operation.fleet, others));
  return {};
}

// A shim that is not root can start services only as itself.
Result<void> checkUser(const Deployment& d, const Intent& intent) {
  const std::string& user = d.manifest.user;
  std::vector<std::string> unable;
  std::string login;
  for (const HostConnection* host : d.targets(intent)) {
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

}  // namespace

Result<void> connectForDeploy(const Deployment& d) {
  if (!d.isMove() && !d.release.isDigestOnly())
    CCTL_CHECK(checkProgram(d.manifest, d.release.info));
  if (readsSecretSources(d) && d.operation.secrets.runs_sources) CCTL_CHECK(loadSecrets(d));
  const Inventory& inventory = d.operation.inventory();
  if (!d.request.dry_run)
    d.operation.events.phase("connecting to " + counted(inventory.hosts.size(), "host"));
  for (const auto& hosts :
       {inventory.registry_hosts, eligibleHosts(inventory, d.manifest), allHosts(inventory)})
    d.operation.fleet.begin(hosts, Need::kPlaced);
  return {};
}

Result<Intent> findIntent(const Deployment& d) {
  const DeployRequest& request = d.request;
  const auto context = std::make_shared<RenderContext>();
  Intent intent{d.isMove() ? Action::kMove : Action::kDeploy,
                {&d.inventory, &d.manifest, request.version, d.release.info.digest, context}};
  CCTL_TRY(const Desired desired, readFollowed(d));
  CCTL_TRY(intent.instances, placeAll(d, desired));
  if (const auto clashes = checkFixedPorts(d.operation.inventory(), intent.instances);
      !clashes.empty())
    return fail(Code::kBadInput, "{}", clashes.front());
  intent.force = request.force;
  intent.is_rollback = request.action == "rollback";
  intent.needs_come_first = request.needs_come_first;
  intent.stateful = d.isStateful();
  // A move has no budgets: it is done or not.
  const auto budget = static_cast<size_t>(d.isMove() ? 0 : d.manifest.upgrade.max_unreachable);
  intent.limits = {.most_unreachable = std::max(request.mayMiss(), budget),
                   .tolerates_stale_views = request.skip_unreachable,
                   .budgeted = !d.isMove(),
                   .roll_back = request.roll_back,
                   .resumes = !d.isMove() && desired.rolling_to == request.version.str()};
  const Placement before = placementOf(request.service, desired);
  CCTL_CHECK(addMoves(d, desired, movesBetween(before, intent.instances), intent));
  CCTL_CHECK(addHosts(d, desired, intent));
  CCTL_CHECK(checkUser(d, intent));
  CCTL_TRY(context->secrets, loadSecrets(d));
  CCTL_TRY(context->peers,
           peersFor(d.operation, d.inventory, d.manifest,
                    withMoved(d.isMove() ? before : Placement(), intent.instances)));
  return intent;
}

}  // namespace cctl::ops
