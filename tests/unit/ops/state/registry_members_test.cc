// Changes of the registry's members that are interrupted, or whose new member lags.
#include "ops/state/registry_care.h"
#include "unit/ops/state/memory_registry_hosts.h"

namespace cctl::test::registry_hosts {
namespace {

struct ThreeMembers {
  ThreeMembers() { write("1"); }

  void write(const std::string& value) {
    registry::QuorumRegisters registers(hosts, optionsFor(members));
    for (const char* key : {"a", "b"})
      must(registers.write(key, must(registers.read(key)).revision, {value}));
  }

  Result<registry::Membership> replace(const std::string& old, const std::string& by,
                                       registry::AcceptorLinks* links = nullptr) {
    registry::QuorumRegisters registers(links != nullptr ? *links : hosts, optionsFor(members));
    return ops::changeMembers(registers, {{by}, {old}, true});
  }

  // Replaces the member, and checks what the new one has on its own disk.
  void checkReplaces(const std::string& old, const std::string& by, const std::string& value) {
    const registry::Membership after = must(replace(old, by));
    CHECK_FALSE(after.old);
    members = {"h1", "h2", by};
    CHECK(registry::isKeptBy(after.now, members));
    const registry::AcceptorReply identity = must(hosts.answer(by));
    registry::AcceptorRequest read;
    read.act = registry::AcceptorAct::kRead;
    read.acceptor = identity.acceptor;
    read.epoch = identity.epoch;
    for (const char* key : {"a", "b"}) {
      read.key = key;
      const auto held = must(hosts.answer(by, read)).state;
      CHECK(held.value_or(registry::RegisterState{}).value.text == value);
    }
  }

  MemoryHosts hosts;
  std::vector<std::string> members = {"h1", "h2", "h3"};
};

TEST_CASE("registry members: a replacement that was killed at any effect can be repeated") {
  for (const std::string by : {"h4", "h3"}) {
    for (int effect = 0;; ++effect) {
      CAPTURE(by);
      CAPTURE(effect);
      ThreeMembers cluster;
      cluster.hosts.wipe("h3");
      Interruption kill(cluster.hosts, effect);
      (void)cluster.replace("h3", by, &kill);
      registry::QuorumRegisters dry_run(cluster.hosts, optionsFor(cluster.members));
      must(ops::planMembers(dry_run, {{by}, {"h3"}, true}));
      cluster.checkReplaces("h3", by, "1");
      if (!kill.hasHappened()) break;
    }
  }
}

TEST_CASE("registry members: a member cannot replace another, and a stranger cannot be replaced") {
  ThreeMembers cluster;
  CHECK(codeOf(cluster.replace("h3", "h1")) == Code::kBadInput);
  CHECK(codeOf(cluster.replace("h5", "h4")) == Code::kNotFound);
}

// h1 and h2 are a majority of both the old and the new members.
TEST_CASE("registry members: a new member that the quorum does not need gets every register") {
  ThreeMembers cluster;
  cluster.hosts.lost_values["h4"] = 3;
  cluster.checkReplaces("h3", "h4", "1");
  cluster.write("2");
  cluster.hosts.lost_values["h3"] = 5;
  cluster.checkReplaces("h4", "h3", "2");  // h3 still has the older values
}

TEST_CASE("registry members: a replacement stays incomplete while the new member lacks registers") {
  ThreeMembers cluster;
  cluster.hosts.lost_values["h4"] = INT32_MAX;
  for (int run = 0; run < 2; ++run) CHECK(codeOf(cluster.replace("h3", "h4")) == Code::kPartial);
  cluster.write("2");
  SUBCASE("until it is repaired") {
    cluster.hosts.lost_values.clear();
    cluster.checkReplaces("h3", "h4", "2");
  }
  SUBCASE("until it is readmitted with a new disk") {
    cluster.hosts.lost_values.clear();
    cluster.hosts.wipe("h4");
    cluster.checkReplaces("h4", "h4", "2");
  }
  SUBCASE("until it is replaced") {
    cluster.hosts.down = {"h4"};
    cluster.checkReplaces("h4", "h5", "2");
  }
  SUBCASE("until sync finishes the change") {
    registry::QuorumRegisters sync(cluster.hosts, optionsFor(cluster.members));
    REQUIRE(must(sync.membership())->old);
    must(sync.changeMembers({}));
    CHECK_FALSE(must(sync.membership())->old);
  }
}

}  // namespace
}  // namespace cctl::test::registry_hosts
