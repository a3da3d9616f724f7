#include "serve/core/service_outages.h"

#include <doctest/doctest.h>

#include "serve/core/outage_record.h"
#include "unit/serve/fake_cluster.h"

namespace cctl::serve {
namespace {

struct WatchedService {
  WatchedService() { cluster.deploy("web", 1); }

  // "KIND@SECOND " for each new event.
  std::string during(int seconds) {
    std::string found;
    for (; seconds > 0; --seconds, ++second) {
      const WallTime now{std::chrono::seconds(second)};
      for (const ClusterEvent& one :
           outages.follow(summarize(cluster.model().snapshot(), now), now)) {
        found += fmt::format("{}@{} ", one.kind, one.at.time_since_epoch() / Millis(1'000));
        events.push_back(one);
      }
    }
    return found;
  }
  std::string whileIn(protocol::InstanceState state, int seconds) {
    cluster.setState("web", 0, state);
    return during(seconds);
  }

  test::FakeCluster cluster{1};
  ServiceOutages outages;
  std::vector<ClusterEvent> events;
  int second = 0;
};

TEST_CASE_FIXTURE(WatchedService, "service outages: one has two rows, and a short gap none") {
  using enum protocol::InstanceState;
  CHECK(whileIn(kStarting, 2).empty());
  CHECK(whileIn(kReady, 8).empty());
  CHECK(whileIn(kFailed, 20) == "service-down@10 ");
  CHECK(whileIn(kReady, 5) == "service-up@30 ");
  CHECK(events.back().service == "web");
}

TEST_CASE_FIXTURE(WatchedService, "service outages: a crash loop is one") {
  using enum protocol::InstanceState;
  cluster.model().updateHost(HostName("host1"), [](HostView& host) {
    host.instances.front().since = WallTime();
    host.instances.front().crashes = {3, WallTime()};
  });
  CHECK(whileIn(kBackoff, 10) == "service-down@0 ");
  CHECK(whileIn(kReady, 10).empty());
  CHECK(whileIn(kBackoff, 10).empty());
  CHECK(whileIn(kReady, 700) == "service-up@30 ");
}

TEST_CASE_FIXTURE(WatchedService, "service outages: a silent host counts once it is down") {
  cluster.setHostState("host1", HostState::kCutOff);
  CHECK(during(10).empty());
  cluster.setHostState("host1", HostState::kDown);
  CHECK(during(10) == "service-down@10 ");
}

TEST_CASE_FIXTURE(WatchedService, "service outages: a restarted master lists none again") {
  whileIn(protocol::InstanceState::kFailed, 100);
  const StoredEvents stored = mergeOutages({}, std::exchange(events, {}), "master1");
  outages = {};
  REQUIRE(during(10) == "service-down@100 ");
  CHECK(mergeOutages(stored, events, "master1").size() == 1);
}

}  // namespace
}  // namespace cctl::serve
