#include "sim/cluster/oracle.h"

#include "model/config/spec.h"
#include "serve/core/problems.h"

namespace cctl::opsim {
namespace {

struct Observer {
  const Cluster& cluster;
  const World& world;
  std::string leader;
  std::vector<serve::ClusterProblem> problems;

  bool isUsable(const std::string& host) const {
    return cluster.talks(leader, world.hosts.at(host));
  }
  // Witnesses only tell the leader that sshd answers, so it must reach a host to find it without
  // shim.
  bool isLost(const std::string& host) const {
    const FakeHost& one = world.hosts.at(host);
    return !one.powered || one.cut ||
           (cluster.booted_without_shim.contains(host) && cluster.cut(leader, one) == Cut::kNone);
  }
  bool canRun(const std::string& host, const std::string& service) const {
    return isUsable(host) && !world.hosts.at(host).disk_full &&
           !cluster.broken.contains({host, service});
  }
  bool has(const std::string& key, const std::string& text) const {
    return world.read(key).value.text.find(text) != std::string::npos;
  }
  bool wasLogged(const std::string& text) const {
    return std::ranges::any_of(cluster.trace, [&](const std::string& line) {
      return line.find(text) != std::string::npos;
    });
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
    return lost < 3 && !has("failover", "\"paused_by\":\"operator\"");
  }
  bool isReported(const std::string& service, const std::string& host) const {
    return std::any_of(problems.begin(), problems.end(), [&](const serve::ClusterProblem& one) {
      return one.service == service || (one.kind == "host" && one.host == host);
    });
  }
};

const FakeGeneration* currentGeneration(const FakeHost& host, const protocol::InstanceRef& ref) {
  const auto instance = host.instances.find(ref);
  if (instance == host.instances.end() || instance->second.current == 0) return nullptr;
  return &instance->second.generations.at(instance->second.current);
}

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
    if (service_ == "web") checkCandidates();
    const bool is_retired = desired_.spec_digest.empty() && !desired_.version.empty();
    if (!desired_.rolling_to.empty() && !is_retired)
      differs("interrupted", 0, "", "the rollout is incomplete", false);
    return is_converged_ && !is_retired;
  }

 private:
  // A report is enough if the repair cannot succeed, or if an operator must choose.
  void differs(const char* kind, int index, const std::string& host, const std::string& text,
               bool is_repairable) {
    is_converged_ = false;
    const bool must_repair =
        is_repairable && desired_.rolling_to.empty() && !see_.cluster.registry_was_restored;
    if (must_repair || !see_.isReported(service_, host))
      found_.push_back(fmt::format("{}: {}/{} on {}: {}{}", kind, service_, index, host, text,
                                   must_repair ? "" : ", and nobody reports it"));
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
        currentGeneration(world_.hosts.at(placed->second), {service_, index});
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
    return service_ != "web" || std::ranges::any_of(world_.hosts, [&](const auto& one) {
             return see_.isUsable(one.first) && see_.has("secrets/web", one.first);
           });
  }

  // A master has the manifests of its own inventory, and fetches an edited one from a host.
  bool hasSpec() const {
    const Inventory& inventory = *world_.inventory();
    return specDigest(inventory, *inventory.findService(ServiceName(service_)),
                      Version(desired_.version)) == desired_.spec_digest ||
           std::ranges::any_of(world_.hosts, [&](const auto& one) {
             return see_.isUsable(one.first) && one.second.specs.contains(desired_.spec_digest);
           });
  }

  bool hasSpareHost(const std::string& but) const {
    const auto is_spare = [&](const std::string& host) {
      return host != but && see_.canRun(host, service_) && !see_.isDrained(host);
    };
    return service_ == "web" && see_.mayMove() && hasSecrets() &&
           !desired_.version.ends_with("-crash") &&
           (is_spare("host3") || is_spare("host4") || is_spare("host5"));
  }

  bool servesSameSpec(const FakeGeneration& failed) const {
    return std::any_of(desired_.placement.begin(), desired_.placement.end(), [&](const auto& one) {
      return serves(one.first) &&
             currentGeneration(world_.hosts.at(one.second), {service_, one.first})
                     ->spec->spec_digest == failed.spec->spec_digest;
    });
  }

  // Then it may have had its one try on another host.
  bool wasFailedOver(int index) const {
    return see_.wasLogged(fmt::format("# {}/{}: fail", service_, index));
  }

  // An inventory without the host gives it up, so that no removal is recorded for it.
  bool wasGivenUp(const std::string& host) const {
    return host == "host5" && desired_.version.empty() &&
           see_.wasLogged(fmt::format("$ retire {} --outdated", service_));
  }

  void checkCandidates() {
    if (!hasSecrets() || !desired_.rolling_to.empty() || desired_.spec_digest.empty() ||
        see_.cluster.registry_was_restored)
      return;
    for (const char* name : {"host3", "host4", "host5"})
      if (const FakeHost& host = world_.hosts.at(name);
          see_.isUsable(name) && !host.disk_full &&
          (!host.releases.contains({service_, desired_.version}) ||
           !host.specs.contains(desired_.spec_digest) || !see_.has("secrets/web", name)))
        found_.push_back(fmt::format("unstaged: {} could not take over {}", name, service_));
  }

  void checkEndpoint(const Endpoint& endpoint) {
    const std::string host = endpoint.host.str();
    const int index = endpoint.instance.index;
    if (endpoint.state != EndpointState::kReady) return;
    if (see_.isLost(host) && countReady() > 1)
      differs(
          see_.cluster.booted_without_shim.contains(host) ? "booted-without-shim" : "lost-endpoint",
          index, host, "published although its host is lost", true);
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
    const FakeGeneration* now = currentGeneration(there, {service_, index});
    const bool can_run = see_.canRun(host, service_);
    if (now != nullptr && now->state == protocol::InstanceState::kFailed)
      return differs("given-up", index, host, "its shim gave up",
                     hasSpareHost(host) && servesSameSpec(*now) && !wasFailedOver(index));
    // Without an instance, data on the host may be the outdated copy that a move has left.
    if (now == nullptr || !now->ready())
      return differs("missing", index, host, "it does not run",
                     can_run && (now == nullptr ? hasSecrets() && service_ != "db" : !now->up) &&
                         !desired_.version.ends_with("-crash") &&
                         (service_ != "db" || there.data.contains({service_, index})));
    if (now->spec->version != desired_.version)
      return differs("outdated", index, host, "it runs " + now->spec->version,
                     can_run && hasSecrets() && hasSpec() && desired_.left_on.contains(host) &&
                         !desired_.version.ends_with("-crash"));
    const Endpoint* endpoint = endpointOf(index);
    if (service_ != "job" && (endpoint == nullptr || endpoint->state != EndpointState::kReady ||
                              world_.answering(*endpoint) != now))
      differs("unpublished", index, host, "ready, but not published", true);
    if (service_ == "front" &&
        now->spec->needs != ops::needsOf({{ServiceName("web"), world_.endpoints("web")}}))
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
  bool is_converged_ = true;
  const ops::Desired desired_ = world_.desired(service_);
  const std::vector<Endpoint> endpoints_ = world_.endpoints(service_);
};

// Only what the simulator has broken and not healed may be a problem.
void checkNoProblems(const Observer& see, Violations& found) {
  for (const serve::ClusterProblem& one : see.problems) {
    const bool is_real = one.kind == "failover-paused" || one.kind == "brake"
                             ? !see.mayMove()
                             : !one.host.empty() && (!see.isUsable(one.host) ||
                                                     see.world.hosts.at(one.host).disk_full);
    if (!is_real) found.push_back(fmt::format("false-problem: {}: {}", one.id(), one.text));
  }
}

void checkRevisions(const Stage& stage, const Cluster& cluster, Violations& found) {
  const World& world = cluster.world;
  for (const auto& [name, host] : world.hosts) {
    bool is_reached = false;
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

Violations checkConvergedOrReported(Stage& stage) {
  const Cluster& cluster = stage.cluster();
  SimMaster* leader = stage.leader();
  if (leader == nullptr) return {"no-leader: no master leads"};
  const Observer observer{
      cluster, cluster.world, leader->name,
      serve::currentProblems(serve::summarize(leader->master->model().snapshot()))};
  Violations found;
  bool is_converged = true;
  for (const char* service : {"web", "front", "db", "job"})
    is_converged &= ServiceCheck(observer, service, found).run();
  if (is_converged) checkNoProblems(observer, found);
  checkRevisions(stage, cluster, found);
  for (const std::string& lock : cluster.world.keysBelow("lock/"))
    if (!lock.starts_with("host ") && cluster.world.read("lock/" + lock).age > ops::kLeaseDuration)
      found.push_back("stale-lock: " + lock);
  return found;
}

}  // namespace cctl::opsim
