#include "shim/discovery/views.h"

#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstring>
#include <nlohmann/json.hpp>

#include "model/core/host_paths.h"
#include "shim/discovery/haproxy.h"
#include "support.h"

namespace cctl::shim {
namespace {

using protocol::View;
using protocol::ViewKind;

const Identity kViewIdentity{"demo", "host1", "", true};
const ViewLimits kQuick{Millis(5'000), Millis(1), 5, Millis(2'000), Millis(10)};

std::string endpoint(const std::string& instance, const std::string& address, int port,
                     const std::string& state = "ready") {
  return fmt::format(
      R"({{"instance":"{}","host":"h2","address":"{}","ports":{{"main":{},"admin":{}}},)"
      R"("version":"1.0","state":"{}"}})",
      instance, address, port, port + 1, state);
}

ShownService service(const std::vector<std::string>& endpoints) {
  ShownService shown{"web", {}};
  for (const std::string& text : endpoints)
    shown.endpoints.push_back(parseEndpoint(*parseJson(text)).value());
  return shown;
}

View viewOf(ViewKind kind, const std::string& path) {
  View view;
  view.kind = kind;
  view.path = path;
  view.services = {"web"};
  view.port = "main";
  view.name = "web";
  return view;
}

// What views need of a shim, in a directory of its own.
struct ViewHost {
  TempDir dir;
  SystemClock clock;
  EventLoop loop{clock};
  Journal journal{dir / "journal", loop};
  Names names{dir.path(), "demo", loop};

  ViewHost() {
    REQUIRE(makeDirs(paths::shimStateDir(dir.path())));
    REQUIRE(journal.open());
    names.load();
  }
  void push(uint64_t revision, const std::string& endpoints, const std::string& name = "web") {
    REQUIRE(names.apply({{name, revision, JsonText{"[" + endpoints + "]"}}}));
  }
  std::string fileOf(const std::string& name) {
    return readFile(dir / ("registry/views/" + name)).value_or("(none)");
  }
  std::string program(const std::string& name, const std::string& text) {
    const std::string path = dir / name;
    REQUIRE(replaceFile(path, "#!/bin/sh\n" + text, 0755));
    return path;
  }
  std::vector<std::string> told() {
    std::vector<std::string> texts;
    for (const protocol::Event& event : journal.read(0, std::nullopt, 1000))
      if (event.kind == protocol::EventKind::kView) texts.push_back(event.text);
    return texts;
  }
};

const std::string kTwo = endpoint("web/0", "10.0.0.1", 80) + "," + endpoint("web/1", "::1", 82);

}  // namespace

TEST_CASE("view text: nginx has the ready ones, without any those that were, and is never empty") {
  const View view = viewOf(ViewKind::kNginx, "web.conf");
  const std::string text = viewText(
      view, "demo",
      {service({endpoint("web/0", "10.0.0.1", 80), endpoint("web/1", "10.0.0.2", 82, "unhealthy"),
                endpoint("web/2", "::1", 84)})});
  CHECK(text.find("upstream web {\n    server 10.0.0.1:80;\n    server [::1]:84;\n}\n") !=
        std::string::npos);
  const auto down = service({endpoint("web/0", "10.0.0.1", 80, "unhealthy")});
  CHECK(viewText(view, "demo", {down}).find("{\n    server 10.0.0.1:80;\n}") != std::string::npos);
  CHECK(viewText(view, "demo", {}).find("server 127.0.0.1:9 down;") != std::string::npos);
}

TEST_CASE("view text: Prometheus has all, with labels; plain has lines; a port that is not there") {
  View view = viewOf(ViewKind::kPrometheus, "t.json");
  view.port = "admin";
  view.labels = {{"team", "x\"y"}};
  const auto web = service({endpoint("web/0", "10.0.0.1", 80, "draining")});
  const auto groups = parseJson(viewText(view, "demo", {web}));
  REQUIRE(groups);
  CHECK((*groups)[0]["targets"] == Json::array({"10.0.0.1:81"}));
  CHECK((*groups)[0]["labels"]["instance"] == "web/0");
  CHECK((*groups)[0]["labels"]["team"] == "x\"y");
  CHECK((*groups)[0]["labels"]["__meta_clusterctl_state"] == "draining");
  ShownService zoned = web;
  zoned.endpoints[0].spread = "a";
  CHECK(viewText(view, "demo", {zoned}).contains("__meta_clusterctl_spread"));
  view.port = "none";
  CHECK(viewText(view, "demo", {web}) == "[]\n");
  view.port = "";
  CHECK(viewText(view, "demo", {web}) == "[]\n");  // two ports: which one was meant?
  const View plain = viewOf(ViewKind::kPlain, "t");
  CHECK(viewText(plain, "demo", {web}) == "");
  ShownService renamed = service({endpoint("web/0", "10.0.0.1", 80)});
  renamed.endpoints[0].ports = {{"http", uint16_t{8080}}};  // the only one, whatever its name
  CHECK(viewText(plain, "demo", {renamed}) == "10.0.0.1:8080\n");
  CHECK(viewText(plain, "demo",
                 {service({endpoint("web/1", "::1", 9), endpoint("web/0", "1.2.3.4", 7)})}) ==
        "1.2.3.4:7\n[::1]:9\n");
}

TEST_CASE("HAProxy: servers as it tells of them") {
  const auto servers = parseServers(
      "1\n# be_id be_name srv_id srv_name srv_addr srv_op_state srv_admin_state srv_uweight x "
      "srv_port\n3 web 1 web1 10.0.0.1 2 0 1 - 80\n3 web 2 web2 127.0.0.1 0 5 1 - 9\n"
      "3 web 3 web3 ::1 2 8 1 - 81\n4 other 1 web1 1.1.1.1 2 0 1 - 80\n\n",
      "web");
  REQUIRE(servers);
  REQUIRE(servers->size() == 3);
  CHECK((*servers)[0].address == "10.0.0.1");
  CHECK((*servers)[0].state == HaproxyState::kReady);
  CHECK((*servers)[1].state == HaproxyState::kMaint);
  CHECK((*servers)[2].state == HaproxyState::kDrain);
  CHECK((*servers)[2].port == 81);
  CHECK(parseServers("Can't find backend.\n\n", "web").error().message.find("find backend") !=
        std::string::npos);
  CHECK_FALSE(parseServers("", "web"));
  CHECK(parseServers("# be_name\n1\n", "web")->empty());
}

TEST_CASE("HAProxy: who has the address keeps it, the rest is set or laid down") {
  View view = viewOf(ViewKind::kHaproxy, "/s");
  view.servers = {"s1", "s2", "s3"};
  const std::vector<HaproxyServer> servers{{"s1", "127.0.0.1", 9, HaproxyState::kMaint},
                                           {"s2", "10.0.0.1", 80, HaproxyState::kReady},
                                           {"s3", "10.0.0.9", 80, HaproxyState::kReady}};
  using Commands = std::vector<std::string>;
  CHECK(planServers(view, servers,
                    service({endpoint("web/0", "10.0.0.1", 80), endpoint("web/1", "10.0.0.2", 82)}))
            .commands == Commands{"set server web/s1 addr 10.0.0.2 port 82",
                                  "set server web/s1 state ready",
                                  "set server web/s3 state maint"});
  CHECK(planServers(view, servers, service({endpoint("web/0", "10.0.0.1", 80, "draining")}))
            .commands ==
        Commands{"set server web/s2 state drain", "set server web/s3 state maint"});
  CHECK(planServers(view, servers,
                    service({endpoint("web/0", "10.0.0.1", 80),
                             endpoint("web/1", "10.0.0.9", 80, "unhealthy")}))
            .commands == Commands{"set server web/s3 state maint"});
  const HaproxyPlan many =
      planServers(view, servers,
                  service({endpoint("web/0", "1.0.0.1", 1), endpoint("web/1", "1.0.0.2", 1),
                           endpoint("web/2", "1.0.0.3", 1), endpoint("web/3", "1.0.0.4", 1)}));
  CHECK(many.problem ==
        "backend web lacks 1 server: enlarge its server-template, and `servers` of the view");
  CHECK(many.commands.size() == 8);  // two that took connections are laid down first
  view.servers.push_back("s4");
  CHECK(planServers(view, servers, service({})).problem == "backend web has no server s4");
  // Those that it had take no connections once it has others, and not before.
  view.servers = {"s1"};
  const auto one = service({endpoint("web/0", "10.0.0.2", 82)});
  CHECK(planServers(view, servers, one, {"s2"}).commands ==
        Commands{"set server web/s1 addr 10.0.0.2 port 82", "set server web/s1 state ready",
                 "set server web/s2 state maint"});
  view.servers = {"mistyped"};
  CHECK(planServers(view, servers, one, {"s2"}).commands.empty());
}

TEST_CASE("views: written at each change, and at once when they are asked for") {
  ViewHost host;
  Views views(host.dir.path(), kViewIdentity, host.loop, host.journal, host.names, kQuick);
  View all = viewOf(ViewKind::kPrometheus, "all.json");
  all.services.clear();
  REQUIRE(views.replace({viewOf(ViewKind::kNginx, "web.conf"), all}));
  // Not known yet: nginx wants a file all the same.
  turnUntil(host.loop, [&] { return host.fileOf("web.conf").find("down") != std::string::npos; });
  turnUntil(host.loop, [&] { return host.fileOf("all.json") == "[]\n"; });
  host.push(1, kTwo);
  turnUntil(host.loop,
            [&] { return host.fileOf("web.conf").find("10.0.0.1:80") != std::string::npos; });
  host.push(1, endpoint("api/0", "10.0.0.7", 90), "api");
  turnUntil(host.loop,
            [&] { return host.fileOf("all.json").find("10.0.0.7:90") != std::string::npos; });
  host.push(2, "");
  turnUntil(host.loop, [&] { return host.fileOf("web.conf").find("down") != std::string::npos; });
  CHECK(host.told().empty());
}

TEST_CASE("views: while a port gets another name, instances are shown with the one they have") {
  ViewHost host;
  host.push(1, kTwo);
  View view = viewOf(ViewKind::kPlain, "web.txt");
  const std::string both = "10.0.0.1:80\n[::1]:82\n";
  {
    Views views(host.dir.path(), kViewIdentity, host.loop, host.journal, host.names, kQuick);
    REQUIRE(views.replace({view}));
    turnUntil(host.loop, [&] { return host.fileOf("web.txt") == both; });
    for (const std::string port : {"http", "web", ""}) {
      view.port = port;
      REQUIRE(views.replace({view}));
      CHECK(views.views() == std::vector{view});
      turnUntil(host.loop, [&] { return !views.isBusy(); });
      CHECK(host.fileOf("web.txt") == both);
    }
  }
  REQUIRE(removeTree(host.dir / "registry/views/web.txt"));
  Views next(host.dir.path(), kViewIdentity, host.loop, host.journal, host.names, kQuick);
  turnUntil(host.loop, [&] { return host.fileOf("web.txt") == both; });
  CHECK(next.problems().empty());
  View fresh = viewOf(ViewKind::kPlain, "other.txt");
  fresh.port = "none";
  REQUIRE(next.replace({view, fresh}));
  turnUntil(host.loop, [&] { return !next.problems().empty(); });
  CHECK(next.problems().front().find("web/0 has no port none") != std::string::npos);
}

TEST_CASE("views: the reload runs after each change, and once at the start") {
  ViewHost host;
  View view = viewOf(ViewKind::kPlain, "web.txt");
  view.reload = {host.program("reload", "cat $1 >> $0.log; echo -- >> $0.log\n"),
                 host.dir / "registry/views/web.txt"};
  const auto log = [&] { return readFile(host.dir / "reload.log").value_or(""); };
  host.push(1, kTwo);
  {
    Views views(host.dir.path(), kViewIdentity, host.loop, host.journal, host.names, kQuick);
    REQUIRE(views.replace({view}));
    turnUntil(host.loop, [&] { return log() == "10.0.0.1:80\n[::1]:82\n--\n"; });
    REQUIRE(views.replace({view}));  // the same again
    host.push(2, kTwo);              // and the same list
    host.push(1, "[]", "other");
    for (int i = 0; i < 20; ++i) host.loop.turn(Millis(2));
    CHECK(log() == "10.0.0.1:80\n[::1]:82\n--\n");
    host.push(3, endpoint("web/0", "10.0.0.1", 80));
    turnUntil(host.loop, [&] { return log().ends_with("--\n10.0.0.1:80\n--\n"); });
  }
  // Whether the last one still ran is not known to the next shim.
  const std::string before = log();
  Views next(host.dir.path(), kViewIdentity, host.loop, host.journal, host.names, kQuick);
  CHECK(next.views() == std::vector{view});
  turnUntil(host.loop, [&] { return log() == before + "10.0.0.1:80\n--\n"; });
}

TEST_CASE("views: what fails is told once, tried again, and told when it is well") {
  ViewHost host;
  host.push(1, kTwo);
  View view = viewOf(ViewKind::kPlain, "web.txt");
  view.reload = {
      host.program("reload", "echo tried >> $0.log; echo $$ no nginx here; test -e $0.ok\n")};
  View nowhere = viewOf(ViewKind::kPlain, host.dir / "none/web.txt");
  Views views(host.dir.path(), kViewIdentity, host.loop, host.journal, host.names, kQuick);
  REQUIRE(views.replace({view, nowhere}));
  const auto tries = [&] { return readFile(host.dir / "reload.log").value_or("").size() / 6; };
  turnUntil(host.loop, [&] { return tries() > 2 && host.told().size() == 2; });
  const auto told = host.told();
  const auto has = [&](const std::string& text) {
    return std::any_of(told.begin(), told.end(),
                       [&](const auto& one) { return one.find(text) != std::string::npos; });
  };
  CHECK(has("no nginx here"));
  CHECK(has("No such file or directory"));
  CHECK(views.staleOf("web").stale.empty());  // nobody was ever sent anywhere by them
  REQUIRE(replaceFile(host.dir / "reload.ok", ""));
  REQUIRE(makeDirs(host.dir / "none"));
  host.push(2, endpoint("web/0", "10.0.0.1", 80));
  // A retry with the old list can succeed first, so also wait until the new list is loaded.
  turnUntil(host.loop, [&] { return host.told().size() == 4 && !views.isBusy(); });
  CHECK(host.told().back().find("written again") != std::string::npos);
  host.program("reload", "echo mistake in line 3; exit 1\n");
  host.push(3, kTwo);
  turnUntil(host.loop, [&] { return host.told().size() == 5; });
  CHECK(views.staleOf("web").stale == views.problems());
  CHECK(views.problems().at(0).find("exit status 1: mistake in line 3") != std::string::npos);
  CHECK(views.staleOf("other").stale.empty());
  turnUntil(host.loop, [&] {
    return readFile(host.dir / "none/web.txt").value_or("") == "10.0.0.1:80\n[::1]:82\n";
  });
}

TEST_CASE("views: who was told once may be misled, also after an edit, and under the next shim") {
  ViewHost host;
  host.push(1, kTwo);
  View view = viewOf(ViewKind::kPlain, "web.txt");
  view.reload = {host.program("reload", "exit 0\n")};
  {
    Views views(host.dir.path(), kViewIdentity, host.loop, host.journal, host.names, kQuick);
    REQUIRE(views.replace({view}));
    turnUntil(host.loop, [&] { return !views.isBusy() && host.fileOf("web.txt") != "(none)"; });
  }
  host.program("reload", "exit 1\n");
  Names names(host.dir.path(), "demo", host.loop);  // of the next shim
  names.load();
  Views next(host.dir.path(), kViewIdentity, host.loop, host.journal, names, kQuick);
  REQUIRE(names.apply({{"web", 2, JsonText{"[" + endpoint("web/0", "10.0.0.1", 80) + "]"}}}));
  turnUntil(host.loop, [&] { return !next.problems().empty(); });
  CHECK(next.staleOf("web").stale.size() == 1);
  view.reload = {host.dir / "nowhere"};
  for (const std::string& path : {view.path, host.dir / "none/web.txt"}) {
    view.path = path;
    REQUIRE(next.replace({view}));
    turnUntil(host.loop, [&] { return !next.problems().empty(); });
    CHECK(next.staleOf("web").stale.size() == 1);
  }
  REQUIRE(names.apply({{"web", 3, JsonText{"[" + kTwo + "]"}}}));  // as its readers know it
  CHECK(next.staleOf("web").stale.empty());
  CHECK(next.problems().size() == 1);
}

TEST_CASE("views: a file that somebody took away or changed is written when it is asked for") {
  ViewHost host;
  host.push(1, kTwo);
  const View view = viewOf(ViewKind::kPlain, "web.txt");
  Views views(host.dir.path(), kViewIdentity, host.loop, host.journal, host.names, kQuick);
  REQUIRE(views.replace({view}));
  const auto isRight = [&] { return host.fileOf("web.txt") == "10.0.0.1:80\n[::1]:82\n"; };
  turnUntil(host.loop, isRight);
  const std::string path = host.dir / "registry/views/web.txt";
  for (const bool taken_away : {true, false}) {
    turnUntil(host.loop, [&] { return !views.isBusy(); });
    taken_away ? (void)::unlink(path.c_str()) : (void)replaceFile(path, "10.0.0.9:80\n");
    REQUIRE(views.replace({view}));
    turnUntil(host.loop, isRight);
  }
}

TEST_CASE("views: a file that gets another name is not left behind, and those of others stay") {
  ViewHost host;
  host.push(1, kTwo);
  View view = viewOf(ViewKind::kPlain, "old.txt");
  Views views(host.dir.path(), kViewIdentity, host.loop, host.journal, host.names, kQuick);
  const auto rename = [&](const std::string& path) {
    view.path = path;
    REQUIRE(views.replace({view}));
    turnUntil(host.loop, [&] { return !views.isBusy(); });
  };
  rename("old.txt");
  rename("new.txt");
  CHECK(host.fileOf("old.txt") == "(none)");
  CHECK(host.fileOf("new.txt") == "10.0.0.1:80\n[::1]:82\n");
  rename("none/web.txt");
  REQUIRE(replaceFile(host.dir / "registry/views/none/web.txt", "of somebody else"));
  CHECK(views.problems().at(0).find("changed or removed externally") != std::string::npos);
  rename("new.txt");
  CHECK(host.fileOf("none/web.txt") == "of somebody else");
  CHECK(host.fileOf("new.txt") == "10.0.0.1:80\n[::1]:82\n");
  // Nor is one of others written over.
  view.path = "none/web.txt";
  REQUIRE(views.replace({view}));
  turnUntil(host.loop, [&] { return !views.problems().empty(); });
  CHECK(views.problems().at(0).find("clusterctl did not write it") != std::string::npos);
  CHECK(host.fileOf("none/web.txt") == "of somebody else");
  CHECK(host.fileOf("new.txt") != "(none)");
  rename("new.txt");
  CHECK(views.problems().empty());
}

TEST_CASE("view text: what can be a view's, and what cannot") {
  View view = viewOf(ViewKind::kNginx, "v");
  for (const ViewKind kind : {ViewKind::kNginx, ViewKind::kPrometheus, ViewKind::kPlain}) {
    view.kind = kind;
    CHECK(isViewText(viewText(view, "c", {})));
    CHECK(isViewText(viewText(view, "c", {service({kTwo.substr(0, kTwo.find("},{") + 1)})})));
  }
  for (const char* text : {"events {}\n", "http://a:80\n", "a\n", "a:80", "{}", "[1]", "key: 1\n"})
    CHECK_FALSE(isViewText(text));
}

TEST_CASE("views: one whose readers cannot be told is known before the next change") {
  ViewHost host;
  host.push(1, kTwo);
  View view = viewOf(ViewKind::kPlain, "web.txt");
  view.reload = {host.program("reload", "exit 0\n")};
  Views views(host.dir.path(), kViewIdentity, host.loop, host.journal, host.names, kQuick);
  REQUIRE(views.replace({view}));
  turnUntil(host.loop, [&] { return !views.isBusy(); });
  CHECK(views.staleOf("web").broken.empty());
  view.reload = {host.program("other", "exit 1\n")};
  REQUIRE(views.replace({view}));
  turnUntil(host.loop, [&] { return !views.problems().empty(); });
  CHECK(views.staleOf("web").stale.empty());
  CHECK(views.staleOf("web").broken == views.problems());
  CHECK(views.staleOf("other").broken.empty());
  host.program("other", "exit 0\n");
  turnUntil(host.loop, [&] { return views.staleOf("web").broken.empty(); });
}

TEST_CASE("views: one that could not be written is, once it can be, though no name changes") {
  ViewHost host;
  host.push(1, kTwo);
  const View view = viewOf(ViewKind::kPlain, host.dir / "none/web.txt");
  const auto isWritten = [&] {
    return readFile(view.path).value_or("") == "10.0.0.1:80\n[::1]:82\n";
  };
  ViewLimits limits = kQuick;
  limits.doublings = 0;
  Views views(host.dir.path(), kViewIdentity, host.loop, host.journal, host.names, limits);
  REQUIRE(views.replace({view}));
  turnUntil(host.loop, [&] { return host.told().size() == 1; });
  for (int i = 0; i < 50; ++i) host.loop.turn(Millis(2));  // it is tried many times in vain
  REQUIRE(makeDirs(host.dir / "none"));
  turnUntil(host.loop, isWritten);
}

TEST_CASE("views: one that could not be written is tried at once when the same are asked for") {
  ViewHost host;
  host.push(1, kTwo);
  const View view = viewOf(ViewKind::kPlain, host.dir / "none/web.txt");
  ViewLimits limits = kQuick;
  limits.first_retry = std::chrono::hours(1);
  Views views(host.dir.path(), kViewIdentity, host.loop, host.journal, host.names, limits);
  REQUIRE(views.replace({view}));
  turnUntil(host.loop, [&] { return host.told().size() == 1; });
  CHECK_FALSE(views.isBusy());
  CHECK(views.problems() == host.told());
  REQUIRE(makeDirs(host.dir / "none"));
  REQUIRE(views.replace({view}));  // as `sync` does
  CHECK(views.isBusy());
  turnUntil(host.loop, [&] { return !views.isBusy(); });
  CHECK(host.told().size() == 2);
  CHECK(views.problems().empty());
  CHECK(readFile(view.path).value_or("") == "10.0.0.1:80\n[::1]:82\n");
}

TEST_CASE("views: nonsense is refused and changes nothing; a damaged file is told") {
  ViewHost host;
  const std::vector<View> good{viewOf(ViewKind::kPlain, "a")};
  {
    Views views(host.dir.path(), kViewIdentity, host.loop, host.journal, host.names, kQuick);
    REQUIRE(views.replace(good));
    View view = viewOf(ViewKind::kNginx, "a");
    const auto refused = [&](auto change) {
      View bad = view;
      change(bad);
      return !views.replace({bad});
    };
    CHECK(refused([](View& v) { v.path = "../../etc/passwd"; }));
    CHECK(refused([](View& v) { v.path = ""; }));
    CHECK(refused([](View& v) { v.services.clear(); }));
    CHECK(refused([](View& v) { v.name = "a;b"; }));
    CHECK(refused([](View& v) { v.reload = {"nginx"}; }));
    CHECK(refused([](View& v) { v.kind = ViewKind::kHaproxy, v.path = "/s"; }));
    const auto socketOf = [&](size_t length) {
      View haproxy = view;
      haproxy.kind = ViewKind::kHaproxy, haproxy.path = "/" + std::string(length - 1, 's');
      haproxy.servers = {"a"};
      return haproxy;
    };
    CHECK(checkViews({socketOf(107)}));
    CHECK_FALSE(checkViews({socketOf(108)}));  // cut, it is another socket's address
    CHECK(refused(
        [](View& v) { v.kind = ViewKind::kHaproxy, v.path = "/s", v.servers = {"a; shutdown"}; }));
    CHECK(views.views() == good);
  }
  REQUIRE(replaceFile(paths::viewsFile(host.dir.path()), "{}"));
  Views again(host.dir.path(), kViewIdentity, host.loop, host.journal, host.names, kQuick);
  turnUntil(host.loop, [&] { return host.told().size() == 1; });
  CHECK(host.told()[0].find("views.json") != std::string::npos);
  REQUIRE(again.replace({}));
}

TEST_CASE("views: a HAProxy that is missing, silent or talks for ever keeps nobody waiting") {
  ViewHost host;
  host.push(1, kTwo);
  View view = viewOf(ViewKind::kHaproxy, host.dir / "s");
  view.servers = {"s1", "s2"};
  ViewLimits limits = kQuick;
  limits.haproxy_time = Millis(50);
  Views views(host.dir.path(), kViewIdentity, host.loop, host.journal, host.names, limits);
  REQUIRE(views.replace({view}));
  turnUntil(host.loop, [&] { return host.told().size() == 1; });
  CHECK(host.told()[0].find("No such file") != std::string::npos);
  CHECK(views.staleOf("web").stale.empty());  // one that does not run sends nobody anywhere
  const Fd listener(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  std::strncpy(address.sun_path, view.path.c_str(), sizeof address.sun_path - 1);
  REQUIRE(::bind(listener.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) == 0);
  REQUIRE(::listen(listener.get(), 64) == 0);
  turnUntil(host.loop, [&] { return host.told().size() == 2; });
  CHECK(host.told()[1].find("no answer from HAProxy in time") != std::string::npos);
  CHECK(views.staleOf("web").stale.empty());  // nor was it ever told of anybody
}

}  // namespace cctl::shim
