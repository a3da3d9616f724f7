#include "sim/cluster/oracle.h"

#include "model/config/spec.h"
#include "ops/serving/serving.h"
#include "serve/core/problems.h"
#include "shim/decide/lifecycle.h"

namespace cctl::opsim {
namespace {

struct Found {
  std::string kind;
  int index = 0;
  std::string host;
  std::string text;
  bool is_repairable = false;
};

// The kinds of problem that report a difference. For the kind `difference`, a part of its text.
const std::map<std::string, std::vector<std::string>>& reportsByKind() {
  static const std::map<std::string, std::vector<std::string>> table = {
      {"interrupted", {"rollout", "canary"}},
      {"booted-without-shim", {"host"}},
      {"lost-endpoint", {"host"}},
      {"not-failed-over", {"host"}},
      {"dead-endpoint",
       {"instance", "crashing", "endpoint is outdated", "clients are not sent", "is published on"}},
      {"stopped-is-published", {"runs although", "was started without"}},
      {"stopped-runs", {"runs although", "was started without"}},
      {"given-up", {"instance", "crashing"}},
      {"lapsed", {"instance", "crashing"}},
      {"missing", {"instance", "crashing", "is missing on", "rollout"}},
      {"outdated", {"the registry has", "has missed", "rollout"}},
      // An instance that has missed a change stays withdrawn for that reason.
      {"unpublished", {"endpoint is outdated", "clients are not sent", "has missed", "rollout"}},
      {"stale-rendering", {"old endpoints"}},
      {"orphan", {"still runs", "is still on", "is published on", "rollout"}},
  };
  return table;
}

bool isAbout(const serve::ClusterProblem& problem, const std::string& service, const Found& one) {
  if (problem.kindName() == "host") return problem.host == one.host;
  const bool is_of_service = problem.kindName() == "rollout" || problem.kindName() == "canary";
  return problem.service == service &&
         (is_of_service || (problem.index == one.index && problem.host == one.host));
}

bool reports(const serve::ClusterProblem& problem, const std::string& service, const Found& one) {
  return isAbout(problem, service, one) &&
         std::ranges::any_of(reportsByKind().at(one.kind), [&](const std::string& sign) {
           const bool is_text = sign.contains(' ');
           return is_text ? problem.kindName() == "difference" && problem.text.contains(sign)
                          : problem.kindName() == sign;
         });
}

struct Observer {
  const Cluster& cluster;
  const World& world;
  const Requests& requests;
  const Inventory& inventory;  // of the leader, or of `sync`
  bool expects_repairs = true;
  std::string leader;  // empty: the cluster has no masters
  std::vector<serve::ClusterProblem> problems;

  bool isUsable(const std::string& host) const {
    return cluster.talks(leader, world.hosts.at(host));
  }
  // Witnesses only tell the leader that sshd answers, so it must reach a host to find it without
  // shim.
  bool isLost(const std::string& host) const {
    const FakeHost& one = world.hosts.at(host);
    if (leader.empty()) return false;
    return !one.powered || one.cut ||
           (cluster.booted_without_shim.contains(host) && cluster.cut(leader, one) == Cut::kNone);
  }
  bool canRun(const std::string& host, const std::string& service) const {
    return isUsable(host) && !world.hosts.at(host).disk_full &&
           !cluster.broken.contains({host, service});
  }
  bool has(const std::string& key, const std::string& text) const {
    return world.read(key).value.text.contains(text);
  }
  // Whether the registry lists the host with the service's current secrets, or among `list`.
  bool listsKeeper(const std::string& service, const std::string& host,
                   const std::string& list = "hosts") const {
    const std::string text = world.read("secrets/" + service).value.text;
    const size_t begin = text.find('"' + list + "\":[");
    return begin != std::string::npos &&
           text.substr(begin, text.find(']', begin) - begin).contains(host);
  }
  bool isDrained(const std::string& host) const { return has("host/" + host, "\"drained\":true"); }

  // The verdict that a host is down lasts until its shim answers.
  bool staysDown(const std::string& host) const {
    return !isUsable(host) && !world.read("down/" + host).value.isNull();
  }

  bool mayMove() const {
    int lost = 0;
    for (const auto& [name, host] : world.hosts)
      if (isLost(name) || staysDown(name) || cluster.cut(leader, host) != Cut::kNone)
        lost += isDrained(name) ? 0 : 1;
    return !leader.empty() && lost < 3 && !has("failover", "\"paused_by\":\"operator\"");
  }
};

class ServiceCheck {
 public:
  ServiceCheck(const Observer& observer, std::string service, Violations& found)
      : see_(observer), world_(observer.world), service_(std::move(service)), found_(found) {}

  // Returns whether nothing differs.
  bool run() {
    for (const Endpoint& endpoint : endpoints_) checkEndpoint(endpoint);
    for (const auto& [index, host] : desired_.placement)
      if (!desired_.held.contains(index) && !desired_.spec_digest.empty()) checkPlaced(index, host);
    for (const auto& [name, host] : world_.hosts)
      for (const auto& [ref, instance] : host.instances)
        if (ref.service == service_ && see_.isUsable(name))
          checkProcesses(name, ref.index, instance);
    if (service_ == "web" && see_.expects_repairs) checkCandidates();
    if (see_.expects_repairs) checkFormerKeepers();
    if (desired_.rolling_to.empty()) checkAgreement();
    const bool is_retired = desired_.spec_digest.empty() && !desired_.version.empty();
    if (!desired_.rolling_to.empty() && !is_retired)
      differs("interrupted", 0, "", "the rollout is incomplete", false);
    for (const Found& one : differences_) judge(one);
    const bool could_start = desired_.spec_digest.empty() || (hasSpec() && hasSecrets());
    return is_converged_ && differences_.empty() && !is_retired && could_start;
  }

 private:
  void differs(const char* kind, int index, const std::string& host, const std::string& text,
               bool is_repairable) {
    differences_.push_back({kind, index, host, text, is_repairable});
  }
  bool isReported(const Found& one) const {
    return std::ranges::any_of(
        see_.problems, [&](const auto& problem) { return reports(problem, service_, one); });
  }
  // An instance has one problem at a time, so the report of another of its differences counts too.
  bool isCovered(const Found& one) const {
    return isReported(one) || std::ranges::any_of(differences_, [&](const Found& other) {
             return other.index == one.index && other.host == one.host && isReported(other);
           });
  }
  // A report is enough if the repair cannot succeed, or if an operator must choose.
  void judge(const Found& one) {
    const bool must_repair = one.is_repairable && see_.expects_repairs &&
                             desired_.rolling_to.empty() && !see_.cluster.registry_was_restored;
    if (must_repair || !isCovered(one))
      found_.push_back(fmt::format("{}: {}/{} on {}: {}{}", one.kind, service_, one.index, one.host,
                                   one.text, must_repair ? "" : ", and nobody reports it"));
  }
  // After a failed command, several values may count as asked for, but all must run the same one.
  void checkAgreement() {
    const protocol::GenerationSpec* first = nullptr;
    for (const auto& [index, host] : desired_.placement) {
      if (!serves(index) || desired_.spec_digest.empty() ||
          isCovered({"outdated", index, host, ""}))
        continue;
      const protocol::GenerationSpec& spec =
          *world_.hosts.at(host).currentGeneration({service_, index})->spec;
      if (first == nullptr) first = &spec;
      if (const std::string unequal = see_.requests.findUnequal(*first, spec); !unequal.empty())
        differs("outdated", index, host, "another instance has another " + unequal, false);
    }
  }

  const Endpoint* endpointOf(int index) const {
    for (const Endpoint& one : endpoints_)
      if (one.instance.index == index) return &one;
    return nullptr;
  }

  size_t countReady() const {
    return static_cast<size_t>(std::count_if(endpoints_.begin(), endpoints_.end(), [](auto& one) {
      return one.state == EndpointState::kReady;
    }));
  }

  bool serves(int index) const {
    const auto placed = desired_.placement.find(index);
    if (placed == desired_.placement.end() || !see_.isUsable(placed->second)) return false;
    const FakeGeneration* now =
        world_.hosts.at(placed->second).currentGeneration({service_, index});
    return now != nullptr && now->ready();
  }

  // Then the last instance that serves is not restarted.
  bool isAnyBroken() const {
    return std::any_of(desired_.placement.begin(), desired_.placement.end(), [&](const auto& one) {
      const Endpoint* endpoint = endpointOf(one.first);
      return see_.cluster.broken.contains({one.second, service_}) ||
             (world_.hosts.at(one.second).disk_full &&
              (endpoint == nullptr || endpoint->state != EndpointState::kReady));
    });
  }

  // A master takes them only from a host that the registry lists.
  bool hasSecrets() const {
    return (service_ != "web" && !service_.starts_with("shop-")) ||
           std::ranges::any_of(world_.hosts, [&](const auto& one) {
             return see_.isUsable(one.first) && see_.listsKeeper(service_, one.first) &&
                    one.second.secrets.contains({service_, ""});
           });
  }

  // A master has the manifests of its own inventory, and fetches an edited one from a host.
  bool hasSpec() const {
    const Manifest* own = see_.inventory.findService(ServiceName(service_));
    if (own == nullptr) return false;
    return specDigest(see_.inventory, *own, Version(desired_.version)) == desired_.spec_digest ||
           std::ranges::any_of(world_.hosts, [&](const auto& one) {
             return see_.isUsable(one.first) && one.second.specs.contains(desired_.spec_digest);
           });
  }

  // An installed master has no operator's store, and fetches a release from the hosts.
  bool hasRelease() const {
    return see_.cluster.setup.masters != Masters::kInstalled ||
           std::ranges::any_of(world_.hosts, [&](const auto& one) {
             return see_.isUsable(one.first) &&
                    one.second.releases.contains({service_, desired_.version});
           });
  }

  bool hasSpareHost(const std::string& but) const {
    const auto is_spare = [&](const std::string& host) {
      return host != but && see_.canRun(host, service_) && !see_.isDrained(host);
    };
    return service_ == "web" && see_.mayMove() && hasSecrets() && hasSpec() &&
           !desired_.version.ends_with("-crash") &&
           (is_spare("host3") || is_spare("host4") || is_spare("host5"));
  }

  bool servesSameSpec(const FakeGeneration& failed) const {
    return std::any_of(desired_.placement.begin(), desired_.placement.end(), [&](const auto& one) {
      return serves(one.first) && world_.hosts.at(one.second)
                                          .currentGeneration({service_, one.first})
                                          ->spec->spec_digest == failed.spec->spec_digest;
    });
  }

  // Then it may have had its one try on another host.
  bool wasFailedOver(int index) const {
    return see_.cluster.wasLogged(fmt::format("# {}/{}: fail", service_, index));
  }

  // An inventory without the host gives it up, so that no removal is recorded for it.
  bool wasGivenUp(const std::string& host) const {
    return host == "host5" && desired_.version.empty() &&
           see_.cluster.wasLogged(fmt::format("$ retire {} --outdated", service_));
  }

  void checkFormerKeepers() {
    for (const auto& [name, host] : world_.hosts)
      if (see_.isUsable(name) && see_.listsKeeper(service_, name, "former"))
        found_.push_back(fmt::format("former keeper: {} has the secrets of {}", name, service_));
  }

  void checkCandidates() {
    if (!hasSecrets() || !hasSpec() || !desired_.rolling_to.empty() ||
        desired_.spec_digest.empty() || see_.cluster.registry_was_restored)
      return;
    for (const char* name : {"host3", "host4", "host5"})
      if (const FakeHost& host = world_.hosts.at(name);
          see_.isUsable(name) && !host.disk_full &&
          (!host.releases.contains({service_, desired_.version}) ||
           !host.specs.contains(desired_.spec_digest) || !see_.listsKeeper("web", name)))
        found_.push_back(fmt::format("unstaged: {} could not take over {}", name, service_));
  }

  // Only `web` has an HTTP check. The leader reads that from the deployed spec.
  bool hangsVisibly(const std::string& host) const {
    const Cluster& cluster = see_.cluster;
    return service_ == "web" && !see_.leader.empty() && cluster.stalled.contains(host) &&
           !cluster.firewalled.contains(service_) && hasSpec() &&
           std::ranges::any_of(endpoints_, [&](const Endpoint& one) {
             return one.host.str() == host && world_.answering(one) != nullptr;
           });
  }

  void checkEndpoint(const Endpoint& endpoint) {
    const std::string host = endpoint.host.str();
    const int index = endpoint.instance.index;
    if (endpoint.state != EndpointState::kReady) return;
    if (endpoint.silent && see_.isUsable(host))
      differs("dead-endpoint", index, host, "silent although its host answers", true);
    if (see_.isLost(host) && countReady() > 1)
      differs(
          see_.cluster.booted_without_shim.contains(host) ? "booted-without-shim" : "lost-endpoint",
          index, host, "published although its host is lost", true);
    if (hangsVisibly(host) && countReady() > 1)
      differs("lost-endpoint", index, host, "published although it hangs", true);
    if (see_.isUsable(host) && world_.answering(endpoint) == nullptr)
      differs("dead-endpoint", index, host, "published, but it does not answer", true);
    if (see_.isUsable(host) && desired_.held.contains(index))
      differs("stopped-is-published", index, host, "published although it was stopped", true);
  }

  void checkPlaced(int index, const std::string& host) {
    if (!see_.isUsable(host))
      return differs("not-failed-over", index, host, "placed on a host that does not answer",
                     see_.isLost(host) && hasSpareHost(host));
    const FakeHost& there = world_.hosts.at(host);
    const FakeGeneration* now = there.currentGeneration({service_, index});
    const bool can_run = see_.canRun(host, service_);
    const bool keeps_crashing = now != nullptr && now->life && now->life->state.retries_slowly &&
                                now->state == protocol::InstanceState::kBackoff;
    if (keeps_crashing || (now != nullptr && now->state == protocol::InstanceState::kFailed))
      return differs("given-up", index, host, "its shim gave up",
                     hasSpareHost(host) && servesSameSpec(*now) && !wasFailedOver(index));
    const bool is_stateful = service_ == "db" || service_ == "pg";
    // Without an instance, data on the host may be the outdated copy that a move has left.
    if (now == nullptr || !now->ready())
      return differs("missing", index, host, "it does not run",
                     can_run &&
                         (now == nullptr ? hasSecrets() && hasSpec() && hasRelease() && !is_stateful
                                         : !now->up) &&
                         !desired_.version.ends_with("-crash") &&
                         (!is_stateful || there.data.contains({service_, index})));
    const std::string unasked = see_.requests.findUnasked(*now->spec);
    if (!unasked.empty() || (now->spec->version != desired_.version &&
                             ops::openKindOf(desired_) != ops::OpenKind::kCanary))
      return differs(
          "outdated", index, host,
          unasked.empty() ? "it runs " + now->spec->version : "it has another " + unasked,
          can_run && hasSecrets() && hasSpec() && desired_.left_on.contains(host) &&
              !desired_.version.ends_with("-crash"));
    const Endpoint* endpoint = endpointOf(index);
    const bool has_lapsed = now->unready_pid == now->pid;
    if (has_lapsed) differs("lapsed", index, host, "it fails its readiness check", false);
    if (service_ != "job" && !has_lapsed && !ops::isDrained(endpoints_, index) &&
        (endpoint == nullptr || endpoint->state != EndpointState::kReady ||
         world_.answering(*endpoint) != now))
      differs("unpublished", index, host, "ready, but not published", true);
    if (service_ == "front" &&
        now->spec->needs != ops::needsOf({{ServiceName("web"), world_.undrained("web")}}))
      differs("stale-rendering", index, host, "it has old endpoints of web",
              can_run && desired_.refused_by.empty() && !isAnyBroken());
  }

  void checkProcesses(const std::string& host, int index, const FakeInstance& instance) {
    const auto placed = desired_.placement.find(index);
    const bool belongs = placed != desired_.placement.end() && placed->second == host &&
                         !desired_.spec_digest.empty();
    const bool is_held = desired_.held.contains(index);
    is_converged_ &= belongs;  // one that does not run may be reported too
    for (const auto& [number, generation] : instance.generations) {
      if (!generation.up) continue;
      if (belongs && is_held)
        differs("stopped-runs", index, host, "it runs although it was stopped", true);
      else if (!belongs || number != instance.current)
        differs("orphan", index, host, fmt::format("generation {} runs", number),
                serves(index) || is_held || (desired_.spec_digest.empty() && !wasGivenUp(host)));
    }
  }

  const Observer& see_;
  const World& world_;
  const std::string service_;
  Violations& found_;
  std::vector<Found> differences_;
  bool is_converged_ = true;
  const ops::Desired desired_ = world_.desired(service_);
  const std::vector<Endpoint> endpoints_ = world_.endpoints(service_);
};

// A renamed process keeps its version until `apply` removes it, and has no earlier one to return
// to.
void checkApplication(const Observer& see, Violations& found) {
  const bool is_reported = std::ranges::any_of(see.problems, [](const auto& one) {
    return one.service.starts_with("shop-") &&
           (one.kindName() == "rollout" || one.kindName() == "canary");
  });
  if (see.world.desired("shop-site").version != see.world.desired("shop-worker").version &&
      !is_reported && !see.cluster.wasLogged("EVENT edit process") &&
      !see.cluster.wasLogged("has never run with"))
    found.emplace_back("mixed-versions: the processes of shop differ, and nobody reports it");
}

// Returns whether exactly the service whose deployed spec has the route gets its requests.
bool checkRoutes(const Observer& see, Violations& found) {
  std::set<std::string> served;
  for (const auto& route : see.world.hosts.at("host2").ingress.routes) served.insert(route.service);
  std::set<std::string> claiming;
  for (const char* service : {"shop-site", "web"}) {
    const std::string digest = see.world.desired(service).spec_digest;
    bool has_route =
        !digest.empty() && served.contains(service);  // if every copy of the spec was wiped
    for (const auto& [name, host] : see.world.hosts)
      if (host.specs.contains(digest)) has_route = host.specs.at(digest)->contains("\"route\"");
    if (has_route) claiming.insert(service);
  }
  const bool is_reported = std::ranges::any_of(see.problems, [](const auto& one) {
    return one.kindName() == "route" || (one.kindName() == "host" && one.host == "host2");
  });
  if (served != claiming && !is_reported)
    found.push_back(fmt::format("route: it leads to [{}], and [{}] has it", fmt::join(served, " "),
                                fmt::join(claiming, " ")));
  if (!served.empty() && !is_reported && see.has("ingress", "has_auto_http2") &&
      see.world.hosts.at("host2").ingress_listener.http2 != protocol::kHttp2Auto)
    found.emplace_back("route: the proxy lacks its setting for HTTP/2");
  for (const auto& route : see.world.hosts.at("host2").ingress.routes) {
    const std::string digest = see.world.desired(route.service).spec_digest;
    const bool needs_password = std::ranges::any_of(see.world.hosts, [&](const auto& host) {
      const auto spec = host.second.specs.find(digest);
      return spec != host.second.specs.end() && spec->second->contains("basic_auth");
    });
    if (needs_password && route.options.users.empty() && !is_reported)
      found.emplace_back("route: the proxy lacks its users");
  }
  // A deploy that has failed leaves the move of a route asked for, and unfinished.
  return served == claiming && !see.has("ingress", "\"passing\":{\"");
}

bool sharesOneHost(const ops::Desired& desired) {
  std::multiset<std::string> hosts;
  for (const auto& [index, host] : desired.placement)
    if (!desired.held.contains(index)) hosts.insert(host);
  return hosts.size() > 1 && *hosts.begin() == *hosts.rbegin();
}

bool isAllDrained(const World& world, const std::string& service) {
  const ops::Desired desired = world.desired(service);
  return std::ranges::all_of(desired.placement, [&](const auto& one) {
    return desired.held.contains(one.first) || ops::isDrained(world.endpoints(service), one.first);
  });
}

// Only what the simulator has broken and not healed may be a problem.
void checkNoProblems(const Observer& see, Violations& found) {
  for (const serve::ClusterProblem& one : see.problems) {
    if (one.kindName() == "crowded" && sharesOneHost(see.world.desired(one.service))) continue;
    if (one.kindName() == "service-down" && isAllDrained(see.world, one.service)) continue;
    const bool is_real = one.kindName() == "failover-paused" || one.kindName() == "brake"
                             ? !see.mayMove()
                             : !one.host.empty() && (!see.isUsable(one.host) ||
                                                     see.world.hosts.at(one.host).disk_full);
    if (!is_real && (see.expects_repairs || one.kindName() != "difference"))
      found.push_back(fmt::format("false-problem: {}: {}", one.id(), one.text));
  }
}

void checkRevisions(const Stage& stage, const Cluster& cluster, Violations& found) {
  const World& world = cluster.world;
  for (const auto& [name, host] : world.hosts) {
    bool is_reached = stage.masters().empty() && cluster.talks("", host);
    for (const SimMaster& one : stage.masters()) is_reached |= cluster.talks(one.name, host);
    for (const std::string& service : world.keysBelow("endpoints/")) {
      const auto has = host.names.find(service);
      if (is_reached && !world.endpoints(service).empty() &&
          (has == host.names.end() ||
           has->second.revision != world.read("endpoints/" + service).revision))
        found.push_back(fmt::format("stale-endpoints: {} has an old list of {}", name, service));
    }
  }
}

}  // namespace

Violations checkConvergedOrReported(Stage& stage, Expected expected) {
  const Cluster& cluster = stage.cluster();
  const SimMaster* leader = stage.leader();
  if (leader == nullptr && !stage.masters().empty()) return {"no-leader: no master leads"};
  const auto inventory = leader != nullptr ? leader->master->model().inventory()
                                           : cluster.inventoryWith(cluster.checkout);
  const Observer observer{cluster,
                          cluster.world,
                          stage.requests(),
                          *inventory,
                          expected == Expected::kRepair,
                          leader != nullptr ? leader->name : "",
                          stage.problems()};
  Violations found;
  checkApplication(observer, found);
  bool is_converged = checkRoutes(observer, found);
  for (const char* service :
       {"web", "front", "db", "job", "shop-site", "shop-worker", "shop-mailer"})
    is_converged &= ServiceCheck(observer, service, found).run();
  if (clusterHasReplicaSet()) is_converged &= ServiceCheck(observer, "pg", found).run();
  if (is_converged) checkNoProblems(observer, found);
  if (expected == Expected::kReport) return found;
  checkRevisions(stage, cluster, found);
  for (const std::string& lock : cluster.world.keysBelow("lock/"))
    if (!lock.starts_with("host ") && cluster.world.read("lock/" + lock).age > ops::kLeaseDuration)
      found.push_back("stale-lock: " + lock);
  return found;
}

}  // namespace cctl::opsim
