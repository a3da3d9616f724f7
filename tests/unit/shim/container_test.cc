#include <doctest/doctest.h>
#include <sys/mount.h>

#include <nlohmann/json.hpp>

#include "base/json.h"
#include "shim/container/bundle.h"
#include "shim/container/name_files.h"
#include "shim/container/read_only_mounts.h"
#include "shim/image/image_user.h"

namespace cctl::shim {
namespace {

TEST_CASE("an image's accounts cannot give a number another meaning") {
  const auto resolve = [](const char* text) {
    return resolveImageUser(text, "1000:x:0:0::/:\napp:x:7:8::/app:\n",
                            "5:x:0:\nstaff:x:50:b,app\n");
  };
  CHECK(resolve("1000")->uid == 1000);
  CHECK(resolve("app:5")->groups == std::vector<gid_t>{5});
  CHECK(resolve("7")->groups == std::vector<gid_t>{50, 8});
  CHECK(resolve("app")->home == "/app");
  CHECK(resolve("")->uid == 0);
  CHECK_FALSE(resolve("4294967296"));
  CHECK_FALSE(resolve("app:absent"));
}

TEST_CASE("a container gets only the capabilities and system calls that it was given") {
  ContainerOrder order;
  BundleFacts facts;
  facts.user.uid = 1000;
  const auto may_set_time = [&] {
    const Json config = Json::parse(runtimeConfig(order, facts));
    CHECK(config["process"]["capabilities"]["permitted"].size() == order.capabilities.size());
    return std::ranges::any_of(config["linux"]["seccomp"]["syscalls"], [](const Json& rule) {
      return rule["action"] == "SCMP_ACT_ALLOW" && rule.dump().contains("\"settimeofday\"");
    });
  };
  CHECK_FALSE(may_set_time());
  order.capabilities = {"sys_time"};
  CHECK(may_set_time());
}

TEST_CASE("a missing account is added under a name that is free") {
  CHECK(missingAccountLine("", "web", 9, "9::/:") == "web:x:9:9::/:\n");
  CHECK(missingAccountLine("web:x:7:", "web", 9, "") == "\nweb-9:x:9:\n");
  CHECK(missingAccountLine("app:x:9:\n", "web", 9, "").empty());
}

TEST_CASE("the image's names resolve to the ID of `auto`, which keeps its own name") {
  CHECK(withAliases("root:x:0:0::/:\napp:x:7:0::/app:\nweb:x:9:9::/:\n", 7, 9, 9) ==
        "root:x:0:0::/:\nweb:x:9:9::/:\napp:x:9:9::/app:\n");
  CHECK(withAliases("app:x:7:a,b\n# note\nweb:x:9:", 7, 9) == "# note\nweb:x:9:\napp:x:9:a,b\n");
  for (const uint32_t id : {0U, 8U})
    CHECK(withAliases("root:x:0:\n\nodd", id, 9) == "root:x:0:\n\nodd");
}

TEST_CASE("`auto` inherits the groups of the image's user, but never group 0") {
  const char* groups =
      "root:x:0:app\nwheel:x:0:app\napp:x:7:\nmedia:x:20:a,app\nother:x:21:a\n"
      "renamed:x:22:app\n 22:x:0:\n23:x:23:app\n";
  const auto inherited = [&](const char* user) {
    return groupsToInherit(resolveImageUser(user, "app:x:7:7::/:\n", groups).value(), groups);
  };
  CHECK(inherited("app") == std::vector<gid_t>{20, 23});
  CHECK(inherited("7") == inherited("app"));
  CHECK(inherited("app:0").empty());
}

TEST_CASE("a mount below a directory keeps its restrictions and its odd name") {
  CHECK(mountPointsBelow("/a", "1 0 0:1 / /ab rw - x\n2 1 0:2 / /a/b\\040c rw,noexec - x\n") ==
        std::vector<MountPoint>{{"/a/b c", MS_NOEXEC}});
}

TEST_CASE("a link hides a host of the same name, and loopback entries are dropped") {
  ContainerOrder order;
  order.hostname = "web-0";
  order.links.push_back({{"db"}, "10.130.1.2"});
  CHECK(privateHosts(order, "127.0.1.1 host1\n10.0.0.2 db\n10.0.0.3\tdb mail # old\n")
            .ends_with("\n10.130.1.2 db\n10.213.251.2 web-0\n10.0.0.3 mail\n"));
  CHECK(privateResolvConf("nameserver 127.0.0.53\nnameserver ::1\nnameserver 10.0.0.1\nsearch a\n",
                          false) == "nameserver 127.0.0.11\nsearch a\n");
  CHECK(privateResolvConf("search a", true).ends_with(" ndots:0\n"));
  CHECK(privateResolvConf("search a\noptions ndots:2", true).ends_with(" ndots:2\n"));
}

}  // namespace
}  // namespace cctl::shim
