// A read that fails must not count as an empty value on which a write is then based.
#include <doctest/doctest.h>

#include "sim/ops/scenarios.h"

namespace cctl::opsim {
namespace {

// The registry has no quorum during the first access to a key with this prefix.
RunOptions failingOnce(const std::string& prefix) {
  RunOptions options;
  options.before_effect = [prefix, has_failed = false](Process& process,
                                                       const Effect& effect) mutable {
    const bool fails = effect.subject.starts_with(prefix) && !std::exchange(has_failed, true);
    process.world().host(2).cut = process.world().host(3).cut = fails;
  };
  return options;
}

void loseSpecRequests(World& world) {
  for (auto& [name, host] : world.hosts)
    host.answerWith<protocol::SpecGetRequest>([](FakeHost&, const protocol::SpecGetRequest&) {
      return Result<protocol::SpecText>(fail(Code::kTimeout, "no answer"));
    });
}

TEST_CASE("failed reads: an unread history does not make a rollback go back further") {
  World world;
  world.putService("web", "{hosts: [host1]}");
  for (const char* version : {"1", "2"}) mustRun(world, deploy("web", version));
  REQUIRE(run(world, deploy("web", "3-crash")).verdict == Verdict::kRolledBack);
  CHECK_FALSE(run(world, rollback("web"), failingOnce("history/web")).done());
  CHECK(world.desired("web").version == "2");
}

TEST_CASE("failed reads: an unread spec does not put an edited manifest into effect") {
  World world;
  world.putService("web", "{hosts: [host1]}");
  putDependent(world, "front", "{hosts: [host2]}", "web", "restart");
  for (const char* service : {"web", "front"}) mustRun(world, deploy(service, "1"));
  world.editFile("services/front.yaml", "run: [bin/server", "run: [bin/server, --edited");
  loseSpecRequests(world);
  CHECK_FALSE(run(world, deploy("web", "2")).done());
  const FakeGeneration* front = world.answering(world.endpoints("front").at(0));
  REQUIRE(front != nullptr);
  CHECK(std::ranges::count(front->spec->argv, "--edited") == 0);
}

TEST_CASE("failed reads: an unreadable lock is not free") {
  World world;
  world.putService("web", "{hosts: [host1]}");
  mustRun(world, deploy("web", "1"));
  REQUIRE(world.write("lock/web", world.read("lock/web").revision, {"[]"}));
  world.host(1).instances.clear();
  CHECK(run(world, sync()).writes == 0);
  CHECK(world.endpoints("web").at(0).state == EndpointState::kReady);
}

}  // namespace
}  // namespace cctl::opsim
