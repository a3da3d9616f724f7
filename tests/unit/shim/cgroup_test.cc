// Control groups against a tree of plain files: what a machine lacks, and both versions.
#include <doctest/doctest.h>

#include <fcntl.h>
#include <unistd.h>
#include "base/file.h"
#include "shim/os/cgroup.h"
#include "shim/os/oom_kill.h"
#include "support.h"

namespace cctl::shim {
namespace {

std::string textOf(const std::string& path) { return readFile(path).value_or("?"); }

class Tree {
 public:
  // The files that the kernel makes in a group.
  void group(const std::string& name, const std::string& controllers = "cpu memory pids\n") {
    REQUIRE(makeDirs(path(name)));
    for (const char* file : {"cgroup.procs", "cgroup.subtree_control", "memory.max", "cpu.max",
                             "memory.limit_in_bytes", "cpu.cfs_period_us", "cpu.cfs_quota_us"})
      REQUIRE(replaceFile(path(name) + "/" + file, ""));
    if (!controllers.empty()) REQUIRE(replaceFile(path(name) + "/cgroup.controllers", controllers));
  }
  std::string path(const std::string& name) const { return dir_ / name; }
  std::string read(const std::string& name) const { return textOf(path(name)); }
  std::string mount() const { return dir_.path(); }

 private:
  TempDir dir_;
};

const CgroupLimits kBoth{64u << 20, 1500};

// systemd starts no shim in a unit's group that hands controllers down (219/CGROUP).
TEST_CASE("cgroups 2: limits in a group outside the shim's unit, which stays as it was") {
  Tree tree;
  const std::string own = "system.slice/clusterctl-demo.service";
  tree.group("");
  tree.group(own);
  tree.group("clusterctl-demo-1");
  tree.group("clusterctl-demo-1/svc.0.3");
  Cgroups cgroups(tree.mount(), "0::/" + own + "\n", "demo-1");
  CHECK(cgroups.kind().name == "v2");
  CHECK(cgroups.kind().problem.empty());

  const Cgroups::Group group = cgroups.make("svc/0/3", kBoth);
  CHECK(group.not_applied.empty());
  CHECK(group.join.size() == 1);
  const std::string made = "clusterctl-demo-1/svc.0.3";
  CHECK(tree.read("cgroup.subtree_control").starts_with("+cpu"));
  CHECK(tree.read("clusterctl-demo-1/cgroup.subtree_control").starts_with("+cpu"));
  CHECK(tree.read(own + "/cgroup.subtree_control").empty());
  CHECK(tree.read(made + "/memory.max") == "67108864");
  CHECK(tree.read(made + "/cpu.max") == "150000 100000");
  REQUIRE(replaceFile(tree.path(made + "/cgroup.procs"), "71\n72\n"));
  CHECK(cgroups.members("svc/0/3") == std::vector<int>{71, 72});
  CHECK(cgroups.members("svc/0/4").empty());
  CHECK(cgroups.killedForMemory("svc/0/3") == 0);
  REQUIRE(replaceFile(tree.path(made + "/memory.events"), "max 7\noom 2\noom_kill 12\n"));
  CHECK(cgroups.killedForMemory("svc/0/3") == 12);
}

TEST_CASE("a long backlog of the kernel's log is read only after a new kill") {
  Tree tree;
  tree.group("");
  const auto kill_of = [](int pid) { return fmt::format("3,1,5,-;Killed process {} (a)\n", pid); };
  const Fd log = openFile(tree.path("kmsg"), O_WRONLY | O_CREAT, 0600).value();
  REQUIRE(writeAll(log.get(), kill_of(11)));
  REQUIRE(replaceFile(tree.path("vmstat"), "a 1\noom_kill 0\nb 1\n"));
  OomLog kills(tree.path("kmsg"), tree.path("vmstat"));
  CHECK(kills.hasKilled(11, 0));

  REQUIRE(writeAll(log.get(), std::string(1 << 20, '\n') + kill_of(12)));
  CHECK_FALSE(kills.hasKilled(12, 0));
  REQUIRE(writeAll(log.get(), std::string(1 << 20, '\n') + kill_of(13)));
  REQUIRE(replaceFile(tree.path("vmstat"), "a 1\noom_kill 2\nb 1\n"));
  CHECK(kills.hasKilled(13, 0));
  CHECK(kills.hasKilled(11, 0));
  CHECK_FALSE(kills.hasKilled(99, 0));
}

TEST_CASE("cgroups 2: a group's memory in swap is read apart from the rest") {
  Tree tree;
  tree.group("");
  tree.group("clusterctl-d/svc.0.3");
  REQUIRE(
      replaceFile(tree.path("clusterctl-d/svc.0.3/memory.stat"), "anon 70\nfile 9\nanon_thp 1\n"));
  REQUIRE(replaceFile(tree.path("clusterctl-d/svc.0.3/memory.swap.current"), "30\n"));
  Cgroups cgroups(tree.mount(), "0::/\n", "d");
  CHECK(cgroups.memoryUse("svc/0/3").resident == 70);
  CHECK(cgroups.memoryUse("svc/0/3").swapped == 30);
  CHECK(cgroups.memoryUse("svc/0/4").swapped == 0);
}

TEST_CASE("cgroups 2: who only asks changes nothing") {
  Tree tree;
  tree.group("");
  Cgroups cgroups(tree.mount(), "0::/\n", "demo-1");
  CHECK(cgroups.kind().name == "v2");
  CHECK(cgroups.make("svc/0/3", {}).not_applied.empty());
  CHECK_FALSE(isDirectory(tree.path("clusterctl-demo-1")));
  CHECK(tree.read("cgroup.subtree_control").empty());
}

TEST_CASE("cgroups 2: a container whose processes are in its topmost group cannot limit any") {
  Tree tree;
  tree.group("");
  REQUIRE(replaceFile(tree.path("cgroup.type"), "domain\n"));
  Cgroups cgroups(tree.mount(), "0::/\n", "demo-1");
  CHECK(cgroups.kind().name.empty());
  CHECK(cgroups.kind().problem == "this container does not hand its memory controller down");
  const Cgroups::Group group = cgroups.make("svc/0/3", kBoth);
  CHECK(group.join.empty());
  REQUIRE(group.not_applied.size() == 2);
  CHECK(group.not_applied[0].starts_with("limits.memory: "));
  CHECK(group.not_applied[1].starts_with("limits.cpu: "));
}

TEST_CASE("cgroups 2: a controller that is not handed down is named; the other one is used") {
  Tree tree;
  tree.group("", "memory pids\n");
  tree.group("clusterctl-demo-1");
  tree.group("clusterctl-demo-1/svc.0.3");
  Cgroups cgroups(tree.mount(), "0::/\n", "demo-1");
  CHECK(cgroups.kind().name == "v2");
  const Cgroups::Group group = cgroups.make("svc/0/3", kBoth);
  CHECK(group.join.size() == 1);
  REQUIRE(group.not_applied.size() == 1);
  CHECK(group.not_applied[0].find("the cpu controller is not handed down") != std::string::npos);
  CHECK(tree.read("clusterctl-demo-1/svc.0.3/memory.max") == "67108864");
}

TEST_CASE("cgroups 1: a group in each controller's own tree") {
  Tree tree;
  for (const char* controller : {"memory", "cpu"}) {
    const std::string base = std::string(controller) + "/system.slice/clusterctl-demo-1";
    tree.group(base, "");
    tree.group(base + "/svc.0.3", "");
  }
  Cgroups cgroups(tree.mount(),
                  "12:pids:/\n5:memory:/system.slice\n4:cpu,cpuacct:/system.slice\n0::/x\n",
                  "demo-1");
  CHECK(cgroups.kind().name == "v1");
  const Cgroups::Group group = cgroups.make("svc/0/3", kBoth);
  CHECK(group.not_applied.empty());
  CHECK(group.join.size() == 2);
  const std::string below = "/system.slice/clusterctl-demo-1/svc.0.3/";
  CHECK(tree.read("memory" + below + "memory.limit_in_bytes") == "67108864");
  CHECK(tree.read("cpu" + below + "cpu.cfs_period_us") == "100000");
  CHECK(tree.read("cpu" + below + "cpu.cfs_quota_us") == "150000");
}

TEST_CASE("cgroups 1: the members of a group that limits processors alone are found") {
  Tree tree;
  for (const char* group :
       {"memory/clusterctl-demo-1", "cpu/clusterctl-demo-1", "cpu/clusterctl-demo-1/svc.0.3"})
    tree.group(group, "");
  Cgroups cgroups(tree.mount(), "5:memory:/\n4:cpu,cpuacct:/\n", "demo-1");
  CHECK(cgroups.make("svc/0/3", {std::nullopt, 500}).join.size() == 1);
  REQUIRE(replaceFile(tree.path("cpu/clusterctl-demo-1/svc.0.3/cgroup.procs"), "12\n345\n"));
  CHECK(cgroups.members("svc/0/3") == std::vector<int>{12, 345});
  CHECK(cgroups.members("svc/0/4").empty());
}

TEST_CASE("cgroups 1: without the processors' controller memory is still limited") {
  Tree tree;
  tree.group("memory/clusterctl-demo-1", "");
  tree.group("memory/clusterctl-demo-1/svc.0.3", "");
  Cgroups cgroups(tree.mount(), "5:memory:/\n", "demo-1");
  const Cgroups::Group group = cgroups.make("svc/0/3", kBoth);
  CHECK(group.join.size() == 1);
  REQUIRE(group.not_applied.size() == 1);
  CHECK(group.not_applied[0] == "limits.cpu: no cpu controller is mounted");
}

TEST_CASE("cgroups: a machine without any") {
  TempDir nothing;
  Cgroups cgroups(nothing.path(), "", "demo-1");
  CHECK(cgroups.kind().name.empty());
  CHECK(cgroups.kind().problem == "no memory controller is mounted");
  CHECK(cgroups.make("svc/0/1", kBoth).not_applied.size() == 2);
  CHECK(cgroups.make("svc/0/1", {}).not_applied.empty());
  cgroups.remove("svc/0/1");  // of nothing
}

}  // namespace
}  // namespace cctl::shim
