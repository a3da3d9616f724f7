// The master's view of capacity: simultaneous failovers, the advice for a crowd, and the metrics.
#include "serve/core/capacity.h"

#include <doctest/doctest.h>

#include "model/place/relocation.h"
#include "serve/api/metrics.h"
#include "serve/core/crowding.h"
#include "serve/master/reservations.h"
#include "sim/ops/world.h"
#include "unit/serve/fake_cluster.h"

namespace cctl::serve {
namespace {

// Four hosts of 4 GiB.
struct SizedCluster {
  opsim::World world{4};
  test::FakeCluster cluster{4};
  Reservations reservations{cluster.model()};
  std::shared_ptr<const ServiceMap> deployed;

  void add(const std::string& name, const std::vector<std::string>& hosts, const std::string& more,
           int port = 0) {
    world.putService(name, fmt::format("{{group: everywhere, count: {}}}", hosts.size()), more);
    Inventory inventory = *world.inventory();
    if (deployed)
      for (const auto& [service, manifest] : *deployed) inventory.services[service] = manifest;
    if (port != 0)
      inventory.services.at(ServiceName(name)).ports.front().fixed = static_cast<uint16_t>(port);
    deployed = std::make_shared<const ServiceMap>(inventory.services);
    ClusterModel& model = cluster.model();
    model.setInventory(std::make_shared<const Inventory>(std::move(inventory)));
    ServiceView view;
    view.desired.version = "1";
    view.desired.spec_digest = "deployed";
    for (const std::string& host : hosts) {
      protocol::InstanceStatus status;
      status.service = name;
      status.index = static_cast<int>(view.desired.placement.size());
      status.version = "1";
      status.state = protocol::InstanceState::kReady;
      status.current = status.wanted = true;
      view.desired.placement[status.index] = host;
      model.updateHost(HostName(host), [&](HostView& one) { one.instances.push_back(status); });
    }
    model.setService(ServiceName(name), std::move(view));
    for (const HostName& host : world.inventory()->host_order)
      model.updateHost(host, [](HostView& one) { one.figures.memory_total = uint64_t{4} << 30; });
  }

  // Of its instance on host1; empty if that is stuck.
  std::string targetOf(const std::string& name, const std::set<HostName>& drained = {}) {
    const ServiceName service(name);
    const Placement lost{{{service, 0}, HostName("host1")}};
    std::vector<Move> moves;
    reservations.reserve(deployed, drained, [&](const Occupancy& occupancy) {
      return moves = chooseFailoverTargets({*world.inventory(), deployed->at(service), occupancy},
                                           lost, lost)
                         .moves;
    });
    return moves.empty() ? "" : moves.front().to.str();
  }
};

const char kThreeGibibytes[] = "limits: {memory: 3G}\nfailover: true\n";

TEST_CASE_FIXTURE(SizedCluster, "capacity: simultaneous failovers see each other's memory") {
  add("one", {"host1"}, kThreeGibibytes);
  add("two", {"host1"}, kThreeGibibytes);
  add("resident", {"host2"}, kThreeGibibytes);
  add("many", {"host4", "host4", "host4"}, "");
  CHECK(targetOf("one") == "host3");
  CHECK(targetOf("two") == "host4");
  reservations.release(ServiceName("one"));
  reservations.release(ServiceName("two"));
  CHECK(targetOf("two") == "host3");

  reservations.release(ServiceName("two"));
  cluster.model().setService(ServiceName("resident"), std::nullopt);
  CHECK(targetOf("two") == "host3");  // host2 still reports its instance
  cluster.model().updateHost(HostName("host2"), [](HostView& host) { host.instances.clear(); });
  CHECK(targetOf("one") == "host2");
}

TEST_CASE_FIXTURE(SizedCluster, "capacity: simultaneous failovers see each other's fixed ports") {
  add("one", {"host1"}, "failover: true\n", 80);
  add("two", {"host1"}, "failover: true\n", 80);
  add("resident", {"host2"}, "", 80);
  CHECK(targetOf("one", {HostName("host4")}) == "host3");
  CHECK(targetOf("two", {HostName("host4")}).empty());
  CHECK(targetOf("two") == "host4");
}

TEST_CASE_FIXTURE(SizedCluster, "capacity: a crowd is advised only a move that migrate accepts") {
  add("web", {"host1", "host1"}, "failover: true\n");
  add("other", {"host2"}, "", 80);
  Manifest deployed_web = deployed->at(ServiceName("web"));
  const auto advice = [&] {
    const ClusterProblems problems =
        crowdingOf(summarize(cluster.model().snapshot()), ServiceName("web"));
    return problems.empty() ? "" : problemJson(problems.front()).dump();
  };
  cluster.setHostState("host3", HostState::kDown);
  cluster.setHostState("host4", HostState::kDown);
  CHECK(advice().contains("host2"));
  deployed_web.ports.front().fixed = 80;
  cluster.model().setManifest(deployed_web.service, std::make_shared<const Manifest>(deployed_web));
  CHECK(advice().empty());
}

TEST_CASE_FIXTURE(SizedCluster, "capacity: the answer is kept until something changes it") {
  add("web", {"host1", "host2", "host3"}, kThreeGibibytes);
  CapacityCache cache;
  const auto first = cache.of(*cluster.model().snapshot());
  CHECK(first->critical.empty());
  cluster.model().updateHost(HostName("host4"), [](HostView& host) { host.figures.cpu = 1; });
  CHECK(cache.of(*cluster.model().snapshot()) == first);

  cluster.setHostState("host4", HostState::kDown);
  const auto snapshot = cluster.model().snapshot();
  const std::string text = metricsText(summarize(snapshot), *cache.of(*snapshot), {});
  for (const char* line :
       {"clusterctl_can_lose_any_host 0", R"(host_memory_reserved_bytes{host="host1"} 3221225472)",
        R"(host_instances_without_cpu_limit{host="host1"} 1)",
        R"(instance_at_risk{service="web",index="1",host="host2",outcome="overcommitted"} 1)"})
    CHECK_MESSAGE(text.contains(line), line);
}

TEST_CASE_FIXTURE(SizedCluster, "capacity: a sample of a host does not plan a rebalance again") {
  add("web", {"host1", "host1"}, kThreeGibibytes);
  SummaryCache summaries(cluster.model());
  CHECK(overcommitProblems(*summaries.current()).size() == 1);
  cluster.model().updateHost(HostName("host4"), [](HostView& host) { host.figures.cpu = 1; });
  const auto summary = summaries.current();
  CHECK(summary->caches->overcommit.of(*summary->snapshot, [] { return ClusterProblems(); })
            ->size() == 1);

  cluster.model().updateHost(HostName("host1"),
                             [](HostView& host) { host.figures.memory_total *= 2; });
  CHECK(overcommitProblems(*summaries.current()).empty());
}

TEST_CASE_FIXTURE(SizedCluster,
                  "capacity: the only host of a service without failover is critical") {
  add("pair", {"host1", "host2"}, "");
  CHECK(capacityOf(*cluster.model().snapshot()).critical.empty());
  add("single", {"host3"}, "");
  const Json loss = hostLossJson(capacityOf(*cluster.model().snapshot()).critical);
  CHECK(loss["can_lose_any_host"] == false);
  REQUIRE(loss["critical_hosts"].size() == 1);
  CHECK(loss["critical_hosts"][0]["without_failover"] == Json::array({"single/0"}));
}

}  // namespace
}  // namespace cctl::serve
