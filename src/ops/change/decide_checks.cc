#include "ops/change/decide_checks.h"

#include <algorithm>

#include "model/config/master_service.h"
#include "model/config/rollback_spec.h"
#include "model/config/spec.h"
#include "model/core/node_set.h"
#include "model/core/private_paths.h"
#include "model/parse/read_links.h"
#include "model/render/links.h"
#include "model/render/shadowed.h"
#include "ops/advice/remedies.h"
#include "ops/artifacts/preflight.h"
#include "ops/artifacts/release_source.h"
#include "ops/change/decide_data.h"
#include "ops/change/decide_origin.h"
#include "ops/change/decide_sharing.h"
#include "ops/ingress/deployed_routes.h"
#include "ops/ingress/ingress_checks.h"
#include "ops/ingress/ingress_rules.h"
#include "ops/ingress/passing_routes.h"
#include "ops/plan/contradictions.h"
#include "ops/plan/recovery.h"
#include "ops/plan/unfit_hosts.h"
#include "ops/ports/exposure.h"
#include "ops/rendering/container_network.h"
#include "protocol/ingress.h"
#include "protocol/names.h"
#include "protocol/runs.h"

namespace cctl::ops {
namespace {

// ---- the spec and its release

void programsExist(Check& c) {
  if (!c.wanted.files || c.wanted.isMove()) return;
  c.require(checkProgram(c.manifest(), *c.wanted.files));
  if (c.wanted.hasHooks()) c.require(checkHookPrograms(c.manifest(), *c.wanted.files));
}

// `setuid: false` says that the operator knows.
void sudoCanWork(Check& c) {
  if (!c.wanted.needs_setuid.empty() && c.manifest().source.find("setuid") == nullptr)
    c.warn(c.wanted.service.str(),
           fmt::format("its image has {}, which cannot become root here; set `setuid: true` if the "
                       "program needs it, or else `setuid: false`",
                       c.wanted.needs_setuid));
}

// A team must not learn of the platform's variables.
void nothingIsShadowed(Check& c) {
  if (c.wanted.from_checkout && c.manifest().team.empty())
    for (const Problem& one : findShadowedSettings(c.inventory(), c.manifest()))
      c.warn("", one.text());
}

// Only root can start workers of another user. With --from, adding the release has said it.
void workersCanReadRelease(Check& c) {
  if (c.wanted.release && !c.wanted.names_source && c.plan.deployed != c.wanted.version.str() &&
      c.manifest().hostUser() == "root")
    c.warnIfAny(describePrivatePaths(c.wanted.release->info.private_paths));
}

// The warnings of `validate` about a manifest that is new or edited, and about its templates.
void editsAreSound(Check& c) {
  const Desired& desired = c.planned().snapshot.desired;
  if (!c.wanted.from_checkout || c.cluster.in_master ||
      isSpecOf(c.inventory(), c.manifest(), Version(desired.version), desired.spec_digest))
    return;
  std::set<std::string> files{c.manifest().where.file};
  for (const ConfigFile& file : c.manifest().config)
    if (c.inventory().templates.contains(file.template_name))
      files.insert(c.inventory().templates.at(file.template_name).where.file);
  for (const Problem& one : c.inventory().warnings)
    if (files.contains(one.where.file)) c.warn("", one.text());
}

void networkIsChosen(Check& c) {
  if (c.manifest().hasPrivateNetwork() && c.manifest().container->outbound == Outbound::kDefault &&
      !prefersNat(c.planned().snapshot.desired))
    c.warn(c.wanted.service.str(),
           "it still uses pasta, which hides the addresses of clients and can break outbound "
           "connections; set `network: nat`, which adds firewall rules, or else `network: pasta`");
}

void publicPortsStay(Check& c) {
  if (c.wanted.isMove()) return;
  for (std::string& text : describeMovingPorts(c.manifest(), c.planned().snapshot))
    c.warnIfAny(std::move(text));
}

void hooksCanRun(Check& c) {
  if (c.wanted.hasHooks() && !c.intent().instances.empty() && c.intent().reachable().empty())
    c.refuse(Code::kUnreachable,
             fmt::format("{}: nothing was changed: no host of it can be reached to run its hooks",
                         c.wanted.service));
}

void hooksHaveRun(Check& c) {
  if (!c.wanted.names_version && c.manifest().hooks.post_deploy &&
      c.seen.plan->hooks.post_due == c.wanted.version.str())
    c.warn(c.wanted.service.str(),
           fmt::format("post_deploy has not succeeded for {}", c.wanted.version),
           commandStep("runs it again",
                       fmt::format("deploy {} {}", c.application(), c.wanted.version)));
}

// That migration may be the reason for the restore, so it does not run unasked.
void migrationIsInEffect(Check& c) {
  if (c.wanted.hasHooks() && c.manifest().hooks.pre_deploy &&
      c.seen.plan->hooks.undone.contains(c.wanted.version.str()) &&
      std::ranges::count(c.plan.hooks, DeployHook::kPreDeploy) == 0)
    c.refuse(Code::kRefused,
             c.withDueHooks(fmt::format(
                 "{}: nothing was changed: the restored data may lack the pre_deploy of {}",
                 c.application(), c.wanted.version)));
}

void processesFitUpdate(Check& c) {
  if (c.wanted.isRollback() || c.wanted.isMove()) return;
  for (const std::string& text :
       findContradictions(c.planned().snapshot, itemsOf<ReloadStep>(c.planned().plan)))
    c.refuse(Code::kRefused, fmt::format("{}: nothing was changed: {}", c.wanted.service, text),
             commandStep("tries it on new processes",
                         fmt::format("deploy {} {} --force", c.application(), c.wanted.version)));
}

// ---- placement and hosts

void fixedPortsFit(Check& c) {
  for (const std::string& clash : checkFixedPorts(c.inventory(), c.intent().instances))
    c.refuse(Code::kBadInput, clash);
}

// So that a rollback has only instances to replace.
void canaryKeepsPlacement(Check& c) {
  if (!c.wanted.options.canary_only || !c.wanted.has_canary) return;
  const ServiceName& service = c.wanted.service;
  if (c.plan.spec_digest.empty() || c.seen.placement->before.empty())
    c.refuse(Code::kUsage,
             fmt::format("{} is not deployed yet; deploy it without --canary-only", service));
  else if (c.seen.placement->before != c.intent().instances)
    c.refuse(
        Code::kUsage,
        fmt::format("{}: nothing was changed: --canary-only cannot add, move or remove instances",
                    service),
        commandStep("does that first", "apply " + service.str()));
}

// A shim that is not root can start services only as itself.
void shimsCanBecomeUser(Check& c) {
  const std::string user = c.manifest().hostUser();
  if (user.empty() && (!c.manifest().hasAutoAccount() || c.manifest().has_default_user)) return;
  std::vector<std::string> unable;
  std::string login;
  for (const HostConnection* host : c.seen.placement->targets) {
    if (host->hello.uid == 0 || user == host->hello.user) continue;
    unable.push_back(host->name.str());
    login = host->hello.user;
  }
  if (unable.empty()) return;
  if (user.empty())
    return c.refuse(
        Code::kBadInput,
        fmt::format(
            "{} has `user: auto`, and the shim of {} runs as {}, which cannot create accounts: "
            "bootstrap with `become: sudo`, or remove `user`",
            c.wanted.service, foldNodeSet(unable), login));
  c.refuse(
      Code::kBadInput,
      fmt::format("{} is to run as {}, and the shim of {} runs as {}, which cannot become another "
                  "user: bootstrap with `become: sudo`, log in as {}, or remove `user`",
                  c.wanted.service, user, foldNodeSet(unable), login, user));
}

// Without namespaces, `basic` shows the host as it is, which is not enough for every mount.
void hostsCanSandbox(Check& c) {
  const std::vector<HostMount>& mounts = c.manifest().openings.mounts;
  const bool is_strict = c.manifest().sandbox == Sandbox::kStrict ||
                         std::ranges::any_of(mounts, &HostMount::read_only);
  if (!is_strict &&
      std::ranges::all_of(mounts, [](const HostMount& one) { return one.inside == one.host; }))
    return;
  std::map<std::string, std::vector<HostName>> unable;  // by the reason
  for (const HostConnection* host : c.seen.placement->targets)
    unable[is_strict ? host->hello.strict_problem : host->hello.basic_problem].push_back(
        host->name);
  unable.erase("");
  for (const auto& [why, hosts] : unable)
    c.refuse(
        Code::kBadInput,
        fmt::format("{}: nothing was changed: {} cannot give it {}: {}; edit that key, or "
                    "choose other hosts",
                    c.wanted.service, foldNames(hosts),
                    c.manifest().sandbox == Sandbox::kStrict ? "`sandbox: strict`" : "its `mounts`",
                    why));
}

void linkedPortsStayPrivate(Check& c) {
  if (!c.wanted.from_checkout || !c.plan.deployed.empty()) return;
  const auto& targets = c.seen.placement->targets;
  const auto exposed = std::ranges::find_if(
      targets, [](const HostConnection* host) { return isPublicAddress(host->published_address); });
  if (exposed == targets.end()) return;
  for (const std::string& port : unguardedLinkedPorts(c.inventory(), c.manifest()))
    c.refuse(
        Code::kRefused,
        fmt::format("{0}: nothing was changed: links lead to its port {1}, which anybody could "
                    "reach at {2}, the public address of {3}. Give the hosts a private "
                    "`advertise` address, or set `ports.{1}.public: true` if a firewall or "
                    "the program itself keeps others out, or `local: true` if it listens only "
                    "on loopback",
                    c.wanted.service, port, (*exposed)->published_address, (*exposed)->name));
}

void hostsAreSetUp(Check& c) {
  if (!c.wanted.release) return;
  for (const HostConnection* host : c.seen.placement->targets) {
    if (!host->placed && !host->hello.boot_hook_problem.empty())
      c.warn(host->name.str(),
             "services will not start after a reboot: " + host->hello.boot_hook_problem);
    if (!host->hello.logout_risk.empty()) c.warn(host->name.str(), host->hello.logout_risk);
    if (host->hello.uid == 0 && c.manifest().user.empty() && c.plan.deployed.empty() &&
        c.inventory().isConsulAgent(c.wanted.service))
      c.warn(c.wanted.service.str(),
             "runs as root; it gets an account of its own if each of its hosts has `become: sudo` "
             "or `ssh.user: root`");
  }
}

void defaultUserCanRun(Check& c) {
  if (!c.manifest().has_default_user || !c.plan.deployed.empty()) return;
  if (const Manifest* owner = c.inventory().findService(c.manifest().data_of);
      owner != nullptr && owner->container)
    return c.refuse(Code::kRefused,
                    fmt::format("nothing was changed: only containers and root can reach the "
                                "volumes of {}; run {} from an image, or add `user: root`",
                                owner->service, c.wanted.service));
  for (const HostConnection* host : c.seen.placement->targets)
    if (host->hello.uid == 0 && !host->hello.closed_dir.empty())
      return c.refuse(
          Code::kRefused,
          fmt::format("nothing was changed: {0} would get an account of its own, which cannot "
                      "enter {1} on {2}; run 'chmod o+x {1}' there, or name a `user`",
                      c.wanted.service, host->hello.closed_dir, host->name));
}

void formerHostsAreListed(Check& c) {
  if (c.seen.plan->unlisted_hosts.empty()) return;
  const std::string finding =
      fmt::format("{} would keep running on {}, which has left the inventory", c.wanted.service,
                  fmt::join(c.seen.plan->unlisted_hosts, ", "));
  if (c.wanted.options.skip_unreachable) return c.waive("--skip-unreachable", finding);
  c.protectData(finding,
                "list that host until it is drained, or power it off and pass --skip-unreachable");
}

void newAddressesAnswer(Check& c) {
  if (c.wanted.isRollback()) return;
  for (const auto& [id, problem] : c.seen.plan->dead_addresses)
    c.refuse(Code::kRefused, fmt::format("{}: nothing was changed: {}", id, problem));
}

void portsAreFree(Check& c) {
  for (const auto& [port, error] : c.seen.plan->taken_ports)
    if (!c.freed_ports.contains(port)) c.require(fail(error));
}

// ---- other services

// A dependency may have been renamed. The config would then come without its addresses, while the
// service that it uses now is removed.
void dependenciesAreDeployed(Check& c) {
  const bool removes_any =
      std::ranges::count(c.command.services, Goal::kRemove, &WantedService::goal) > 0;
  if (!c.wanted.hasSpec() || (c.plan.plan.waves.empty() && !removes_any)) return;
  const auto is_required = [&](const ServiceName& needed) {
    const Manifest* other = c.inventory().findService(needed);
    return c.wanted.requires_dependencies ||
           (c.wanted.names_version && other != nullptr && other->isTask());
  };
  for (const ServiceName& needed : c.manifest().depends_on)
    if (is_required(needed) && c.cluster.desired.at(needed).version.empty() &&
        !c.command.scope.contains(needed))
      c.refuse(Code::kBadInput,
               fmt::format("nothing was changed: {} depends on {}, which is not deployed",
                           c.wanted.service, needed),
               NextStep{"must come first", deployCommandFor(c.inventory(), needed)});
}

// `validate` has trusted the names of teams' services.
void linksToTeamsFit(Check& c) {
  const auto leads_to_team = [&](const ServiceLink& link) {
    return c.inventory().teamOf(link.target) != nullptr;
  };
  if (!c.wanted.from_checkout || !c.manifest().team.empty() ||
      std::ranges::none_of(c.manifest().links, leads_to_team))
    return;
  Problems problems;
  Problems warnings;
  checkLinkTargets(c.inventory(), c.manifest(), true, problems, warnings);
  if (!problems.empty()) c.require(fail(toError(problems.sorted())));
}

// The inventory keeps both ends of a link to a `local` port together, so both must move.
void localLinksHold(Check& c) {
  if (c.wanted.isMove()) return;
  const auto hosts_after = [&](const ServiceName& service) {
    return hostsOf(service == c.wanted.service
                       ? c.intent().instances
                       : placementOf(service, c.cluster.desired.at(service)));
  };
  for (const auto& [client, manifest] : c.inventory().services)
    for (const ServiceLink& link : manifest.links) {
      if ((client != c.wanted.service && link.target != c.wanted.service) ||
          !leadsToLocalPort(c.inventory(), link) ||
          (c.command.scope.contains(client) && c.command.scope.contains(link.target)))
        continue;
      std::vector<HostName> apart = hosts_after(client);
      const std::vector<HostName> served = hosts_after(link.target);
      for (const HostName& host : served) std::erase(apart, host);
      if (!served.empty() && !apart.empty())
        c.refuse(Code::kRefused,
                 fmt::format("nothing was changed: {} links to a local port of {}, and would run "
                             "without it on {}",
                             client, link.target, foldNames(apart)),
                 commandStep("changes both", "apply"));
    }
}

void linksFitPrimary(Check& c) {
  const auto& [following, pinned, unprepared] = c.seen.plan->replica_set_links;
  for (const ServiceName& target : unprepared)
    if (!c.command.scope.contains(target))
      c.refuse(Code::kRefused,
               fmt::format("nothing was changed: {} links to the primary of {}, which runs without "
                           "`primary`",
                           c.wanted.service, target),
               commandStep("must come first", "apply " + target.str()));
  for (const ServiceName& client : pinned)
    if (c.manifest().isReplicaSet())
      c.warn(client.str(),
             fmt::format("its link is still pinned to one instance of {}", c.wanted.service),
             commandStep("lets it follow the primary", "apply " + client.str()));
  if (!c.manifest().isReplicaSet() && !following.empty() && c.intent().instances.size() > 1)
    c.refuse(
        Code::kRefused,
        fmt::format("nothing was changed: {} would lose `primary`, which the links of {} follow; "
                    "first deploy those with an `instance`",
                    c.wanted.service, fmt::join(following, ", ")));
}

// ---- routes

NextStep withTodaysManifest(const Check& c) {
  return commandStep("returns to that version with today's manifest",
                     fmt::format("deploy {} {}", c.application(), c.wanted.version));
}

// A route passes to another service if the change has both, or the whole inventory.
void routesAreFree(Check& c) {
  if (c.wanted.isMove()) return;
  const auto stays = [&](const ServiceName& owner) {
    if (!isAboutWholeInventory(c.command.settings)) return !c.command.scope.contains(owner);
    return c.command.spared.contains(owner) || c.inventory().teamOf(owner) != nullptr;
  };
  // Without --set, `apply` skips a service that is not deployed.
  const std::string apply =
      !c.plan.deployed.empty()
          ? "apply"
          : fmt::format("apply --set {}={}", c.application(), c.wanted.version);
  for (const HttpRoute& route : c.manifest().routes)
    if (const HttpRoute* owner = ownerOf(c.cluster.ingress, route);
        owner != nullptr && !c.cluster.ingress.passing.contains(route.address()) &&
        stays(ServiceName(owner->service)) &&
        c.inventory().applicationOf(ServiceName(owner->service)) != c.application())
      c.refuse(Code::kBadInput,
               fmt::format("{}: nothing was changed: {} is a route of the deployed service {}",
                           c.wanted.service, route.address(), owner->service),
               c.wanted.isRollback() ? withTodaysManifest(c)
               : !c.command.spared.empty()
                   ? commandStep("frees it", "retire " + owner->service)
                   : commandStep("changes all services, and moves it", apply));
}

void routesHaveSuccessors(Check& c) {
  if (!c.plan.isGone()) return;
  std::set<ServiceName> coming = c.command.scope;
  for (const HttpRoute& route : c.cluster.ingress.routes)
    if (ownerOf(c.cluster.ingress, route) != &route) coming.emplace(route.service);
  c.require(checkRoutesHaveSuccessors(c.cluster.ingress, c.inventory(), c.wanted.service, coming));
}

void busyRoutesStay(Check& c) {
  for (const std::string& address : c.seen.busy_routes)
    c.warnIfAny(fmt::format("its route {} has visitors, and no service takes it over", address));
}

void routeSecretsAreValid(Check& c) {
  if (!c.wanted.isMove())
    c.require(checkIngressValues(c.inventory(), c.manifest(), c.intent().setting.context->secrets,
                                 c.cluster.ingress, c.cluster.now));
}

// Those of the command come first, so they win against a deployed route with the same address.
std::vector<HttpRoute> routesAfterCommand(const Check& c) {
  std::vector<HttpRoute> routes;
  for (const WantedService& one : c.command.services)
    if (one.hasSpec()) routes.append_range(one.manifest().routes);
  for (const HttpRoute& route : c.cluster.ingress.routes)
    if (!c.command.scope.contains(ServiceName(route.service))) routes.push_back(route);
  return routes;
}

void certificatesStay(Check& c) {
  if (!c.plan.isGone()) return;
  const std::vector<HttpRoute> after = routesAfterCommand(c);
  for (const HttpRoute& route : routesBorrowingFrom(c.cluster.ingress, c.wanted.service.str())) {
    const auto provides_it = [&](const HttpRoute& one) {
      return one.host == route.host && !one.cert_secret.empty();
    };
    if (c.inventory().services.contains(ServiceName(route.service)) &&
        std::ranges::none_of(after, provides_it))
      c.refuse(Code::kRefused, fmt::format("{} was not removed, because {} uses its certificate "
                                           "for {}; first copy `tls` to that route",
                                           c.wanted.service, route.service, route.host));
  }
}

// Only an edit of the manifest removes a password. An earlier spec gets the deployed passwords,
// unless the deployed spec is lost or has just changed, or the address passes to another service.
void passwordsStay(Check& c) {
  if (c.wanted.from_checkout || c.wanted.isMove()) return;
  const IngressRecord& ingress = c.cluster.ingress;
  const std::vector<HttpRoute> after = routesAfterCommand(c);
  for (const HttpRoute& route : ingress.routes) {
    const ServiceName owner(route.service);
    const bool is_deployed = owner == c.wanted.service
                                 ? hasRoutesOf(ingress, owner, c.plan.spec_digest)
                                 : !c.command.scope.contains(owner);
    if (!is_deployed || route.auth_secret.empty() || ingress.passing.contains(route.address()))
      continue;
    const HttpRoute* next = routeServing(after, route.host, route.path);
    if (next != nullptr && next->auth_secret.empty() && next->redirect_to.empty())
      c.refuse(Code::kRefused,
               fmt::format("{}: nothing was changed: {} would lose its password", c.wanted.service,
                           route.address()),
               withTodaysManifest(c));
  }
}

// ---- the moment of the change

void lockIsFree(Check& c) {
  const std::optional<LockState>& lock = c.seen.lock;
  if (lock && !c.seen.is_lock_stale && lock->holder.id != c.wanted.options.takes_over &&
      patienceFor(*lock, c.cluster.identity, c.wanted.options.lock_wait) == Millis(0))
    c.require(fail(heldBySomebody(*lock)));
}

void staysApproved(Check& c) {
  if (c.wanted.approve && !c.seen.preview) c.require(c.wanted.approve(c.planned()));
}

enum class Known { kNone, kPlacement, kPlan, kPreview, kReadiness };  // the part of SeenService
enum class Applies { kAlways, kToSpec, kToWork };  // the last two only to Goal::kRollOut

struct CheckRow {
  Known needs;
  Applies applies;
  Severity severity;
  void (*run)(Check&);
};

// The operator sees all refusals, and the first decides the exit code.
// clang-format off
constexpr CheckRow kChecks[] = {
    {Known::kNone,       Applies::kToWork,  Severity::kRefusal,  programsExist},
    {Known::kNone,       Applies::kToSpec,  Severity::kWarning,  nothingIsShadowed},
    {Known::kNone,       Applies::kToWork,  Severity::kWarning,  sudoCanWork},
    {Known::kPlacement,  Applies::kToSpec,  Severity::kInvalid,  fixedPortsFit},
    {Known::kPlacement,  Applies::kToSpec,  Severity::kInvalid,  canaryKeepsPlacement},
    {Known::kPlacement,  Applies::kToSpec,  Severity::kInvalid,  shimsCanBecomeUser},
    {Known::kPlacement,  Applies::kToSpec,  Severity::kInvalid,  hostsCanSandbox},
    {Known::kPlan,       Applies::kAlways,  Severity::kRefusal,  dependenciesAreDeployed},
    {Known::kReadiness,  Applies::kToSpec,  Severity::kRefusal,  [](Check& c) { c.require(c.seen.readiness->digest_agrees); }},
    {Known::kReadiness,  Applies::kToSpec,  Severity::kRefusal,  [](Check& c) { c.require(c.seen.readiness->hosts_fit); }},
    {Known::kReadiness,  Applies::kAlways,  Severity::kRefusal,  lockIsFree},
    {Known::kPlacement,  Applies::kToSpec,  Severity::kRefusal,  keptSettingsAddNoPrivilege},
    {Known::kPlan,       Applies::kToSpec,  Severity::kRefusal,  colleaguesChangesStay},
    {Known::kPlan,       Applies::kToSpec,  Severity::kRefusal,  onlyVersionChanges},
    {Known::kPlan,       Applies::kToSpec,  Severity::kRefusal,  procfileEditsTakeEffect},
    {Known::kPlan,       Applies::kToSpec,  Severity::kRefusal,  buildFitsCluster},
    {Known::kPlan,       Applies::kToSpec,  Severity::kRefusal,  maintenanceIsUndisturbed},
    {Known::kPlan,       Applies::kToSpec,  Severity::kRefusal,  defaultUserCanRun},
    {Known::kPlan,       Applies::kToSpec,  Severity::kRefusal,  linkedPortsStayPrivate},
    {Known::kPlan,       Applies::kToSpec,  Severity::kRefusal,  processesFitUpdate},
    {Known::kPlan,       Applies::kToSpec,  Severity::kRefusal,  newAddressesAnswer},
    {Known::kPlan,       Applies::kToSpec,  Severity::kWarning,  hostsAreSetUp},
    {Known::kPlan,       Applies::kToSpec,  Severity::kWarning,  dataIsKept},
    {Known::kPlan,       Applies::kToSpec,  Severity::kWarning,  releaseIsNewer},
    {Known::kPlan,       Applies::kToSpec,  Severity::kRefusal,  imageIsCurrent},
    {Known::kPlan,       Applies::kToWork,  Severity::kWarning,  workersCanReadRelease},
    {Known::kPlan,       Applies::kToWork,  Severity::kWarning,  editsAreSound},
    {Known::kPlan,       Applies::kToWork,  Severity::kWarning,  networkIsChosen},
    {Known::kPlan,       Applies::kToWork,  Severity::kWarning,  publicPortsStay},
    {Known::kPlan,       Applies::kToSpec,  Severity::kWarning,  hooksHaveRun},
    {Known::kPlan,       Applies::kToSpec,  Severity::kRefusal,  migrationIsInEffect},
    {Known::kPlan,       Applies::kToSpec,  Severity::kInvalid,  dataCanBeCopied},
    {Known::kPlan,       Applies::kToWork,  Severity::kWarning,  backupsAreUnderstood},
    {Known::kPlan,       Applies::kToWork,  Severity::kWarning,  taskRunsWithItsSettings},
    {Known::kPlan,       Applies::kToSpec,  Severity::kInvalid,  restoreIsSafe},
    {Known::kPlan,       Applies::kToSpec,  Severity::kInvalid,  routesAreFree},
    {Known::kPlan,       Applies::kToSpec,  Severity::kInvalid,  localLinksHold},
    {Known::kPlacement,  Applies::kToSpec,  Severity::kInvalid,  linksToTeamsFit},
    {Known::kPlan,       Applies::kToSpec,  Severity::kInvalid,  [](Check& c) { c.require(c.seen.plan->proxies_fit); }},
    {Known::kPlan,       Applies::kToSpec,  Severity::kInvalid,  routeSecretsAreValid},
    {Known::kPlan,       Applies::kToSpec,  Severity::kInvalid,  [](Check& c) { c.require(c.seen.plan->chains_stay); }},
    {Known::kPlan,       Applies::kToSpec,  Severity::kRefusal,  passwordsStay},
    {Known::kPlan,       Applies::kAlways,  Severity::kRefusal,  routesHaveSuccessors},
    {Known::kPlan,       Applies::kAlways,  Severity::kRefusal,  certificatesStay},
    {Known::kPlan,       Applies::kAlways,  Severity::kWarning,  busyRoutesStay},
    {Known::kPlan,       Applies::kToSpec,  Severity::kInvalid,  [](Check& c) { c.require(c.seen.plan->dependents_render); }},
    {Known::kPlan,       Applies::kToSpec,  Severity::kInvalid,  portsAreFree},
    {Known::kPlan,       Applies::kAlways,  Severity::kRefusal,  staysApproved},
    {Known::kPreview,    Applies::kToSpec,  Severity::kInvalid,  [](Check& c) { c.require(c.seen.preview->data_present); }},
    {Known::kPreview,    Applies::kToSpec,  Severity::kRefusal,  [](Check& c) { c.require(c.seen.preview->views_follow); }},
    {Known::kPreview,    Applies::kToSpec,  Severity::kRefusal,  [](Check& c) { c.require(c.seen.preview->enough_serve); }},
    {Known::kPlan,       Applies::kToWork,  Severity::kRefusal,  hooksCanRun},
    {Known::kPlan,       Applies::kToSpec,  Severity::kRefusal,  storageIsNotInherited},
    {Known::kPlan,       Applies::kToSpec,  Severity::kRefusal,  storageEditsKeepFiles},
    {Known::kPlan,       Applies::kToSpec,  Severity::kRefusal,  filesMoveAlong},
    {Known::kPlan,       Applies::kAlways,  Severity::kRefusal,  dataKeepsItsService},
    {Known::kPlan,       Applies::kToSpec,  Severity::kRefusal,  visitorsSeeOneData},
    {Known::kPlan,       Applies::kToWork,  Severity::kWarning,  separateFilesAreMeant},
    {Known::kPlan,       Applies::kToSpec,  Severity::kRefusal,  usersFollowData},
    {Known::kPlan,       Applies::kToSpec,  Severity::kRefusal,  guestLeavesNoFiles},
    {Known::kPlan,       Applies::kToSpec,  Severity::kRefusal,  filesAreKnown},
    {Known::kPlan,       Applies::kToSpec,  Severity::kRefusal,  formerHostsAreListed},
    {Known::kPlan,       Applies::kToSpec,  Severity::kWarning,  majorityRuns},
    {Known::kPlan,       Applies::kToSpec,  Severity::kRefusal,  [](Check& c) { c.require(checkMembersAllow(c.planned())); }},
    {Known::kPlan,       Applies::kToSpec,  Severity::kRefusal,  [](Check& c) { c.require(checkRemovalsSpare(c.planned())); }},
    {Known::kPlan,       Applies::kToSpec,  Severity::kRefusal,  [](Check& c) { c.require(checkUnfitHosts(c.planned())); }},
    {Known::kPlan,       Applies::kToSpec,  Severity::kRefusal,  linksFitPrimary},
};
// clang-format on

bool isDue(const CheckRow& row, const CheckInput& input) {
  const SeenService& seen = input.seen;
  const bool is_known[] = {true, seen.placement.has_value(), seen.plan.has_value(),
                           seen.preview.has_value(), seen.readiness.has_value()};
  if (!is_known[static_cast<size_t>(row.needs)]) return false;
  return row.applies == Applies::kAlways || (input.wanted.goal == Goal::kRollOut &&
                                             (row.applies == Applies::kToSpec || input.has_work));
}

}  // namespace

std::vector<Objection> runChecks(const CheckInput& input) {
  Check check{input};
  for (const CheckRow& row : kChecks) {
    check.severity = row.severity;
    if (isDue(row, input)) row.run(check);
  }
  return std::move(check.found);
}

}  // namespace cctl::ops
