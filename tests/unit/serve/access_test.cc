#include "serve/api/access.h"

#include <doctest/doctest.h>

#include "base/split.h"
#include "ops/artifacts/privilege.h"
#include "ops/state/audit.h"
#include "serve/api/access_audit.h"
#include "serve/api/remote_command.h"
#include "unit/serve/fake_cluster.h"

namespace cctl::serve::access_test {
namespace {

using enum ops::TokenRole;

// `line` is the command, its operands and its options, with "_" inside the command's name.
bool allows(const Principal& token, std::string_view line) {
  Inventory inventory;
  for (const char* name : {"search-api", "search-db", "web", "clusterctl-ingress"})
    inventory.services[ServiceName(name)].service = ServiceName(name);
  inventory.teams["search"] = {
      .name = "search", .included = {"search-*"}, .excluded = {"search-db"}};
  const std::vector<std::string_view> parts = splitAt(line, " ");
  CommandCall call;
  for (const std::string_view word : splitAt(parts.front(), "_")) call.words.emplace_back(word);
  for (const std::string_view part : std::span(parts).subspan(1))
    (part.starts_with("--") ? call.options : call.operands).emplace_back(part);
  return !refusalOfDemand(token, demandOfCommand(checkRemoteCommand(call).value()), inventory);
}

TEST_CASE("access: oncall restarts and rolls back, but deploys and edits nothing") {
  const Principal token{"pager", kOnCall};
  for (const char* line :
       {"status", "logs web", "history --cluster", "restart web", "start web/0",
        "rollback web --interrupt", "drain web/0", "undrain web/0", "alerts_silence 1h --host=a"})
    CHECK_MESSAGE(allows(token, line), line);
  for (const char* line : {"deploy web 1", "stop web", "scale web 2", "migrate web/0",
                           "drain host1", "undrain host1", "signal KILL web", "data_backup web",
                           "restart web --allow-degraded", "rollback web --allow-degraded",
                           "drain web/0 --allow-degraded", "rollback web --no-rollback"})
    CHECK_MESSAGE(!allows(token, line), line);
}

TEST_CASE("access: an action of the API has the same rules for its options") {
  const auto allows_with = [](const char* value) {
    Parameters parameters;
    REQUIRE(parameters.add("allow_degraded", value));
    return !refusalOfDemand({"pager", kOnCall}, demandOfAction("web", "restart", parameters), {});
  };
  CHECK(allows_with("false"));
  CHECK_FALSE(allows_with("true"));
}

TEST_CASE("access: oncall interrupts only its own operations") {
  const Principal token{"pager", kOnCall};
  CHECK_FALSE(refusalOfDemand(token, {.access = Access::kInterrupt, .started_by = "pager"}, {}));
  CHECK(refusalOfDemand(token, {.access = Access::kInterrupt, .started_by = "ci"}, {}));
}

TEST_CASE("access: services limit every role, and may be patterns") {
  for (const ops::TokenRole role : {kRead, kOnCall, kDeploy, kOperate}) {
    CAPTURE(ops::tokenRoleName(role));
    const Principal token{"search", role, {.services = {"search-*", "!search-db"}}};
    CHECK(allows(token, "logs search-api"));
    CHECK(allows(token, "restart search-api") == (role != kRead));
    CHECK(allows(token, "scale search-api 2") == (role == kOperate));
    CHECK(allows(token, "alerts_silence 1h --service=search-api") ==
          (role == kOperate || role == kOnCall));
    for (const char* line :
         {"logs search-db", "logs web", "logs search-unknown", "history", "history --cluster",
          "events", "restart search-api web", "restart --host=a", "drain host1",
          "alerts_silence 1h", "alerts_silence 1h --service=search-api --service=web"})
      CHECK_MESSAGE(!allows(token, line), line);
  }
}

TEST_CASE("access: only a team's deploy token plans, applies, runs and retires") {
  const auto of_team = [](ops::TokenRole role) { return Principal{"t", role, {.team = "search"}}; };
  for (const char* line :
       {"plan search-api", "apply search-new", "run search-api ls -l", "retire search-api"}) {
    CAPTURE(line);
    CHECK(allows(of_team(kDeploy), line));
    for (const Principal& other : {of_team(kOnCall), of_team(kRead), Principal{"all", kOperate},
                                   Principal{"ci", kDeploy, {.services = {"search-*"}}},
                                   Principal{"gone", kDeploy, {.team = "gone"}}})
      CHECK_FALSE(allows(other, line));
  }
  CHECK(allows(of_team(kDeploy), "scale search-api 2"));
  for (const char* line :
       {"logs web", "run search-db ls", "history", "events", "apply", "migrate search-api/0",
        "scale search-api 2 --overcommit", "history --cluster"})
    CHECK_MESSAGE(!allows(of_team(kDeploy), line), line);
}

TEST_CASE("access: only commands that hide other services need no operand") {
  for (const char* line : {"status", "top", "alerts"}) {
    CAPTURE(line);
    CHECK(allows({"t", kDeploy, {.team = "search"}}, line));
    CHECK(allows({"pager", kOnCall, {.services = {"web"}}}, line));
    CHECK_FALSE(allows({"ci", kDeploy, {.services = {"web"}}}, line));
  }
  CHECK_FALSE(allows({"t", kDeploy, {.team = "search"}}, "status web"));
  CHECK_FALSE(mayReadService({"all", kRead, {.services = {"*"}}}, "", Inventory()));
}

TEST_CASE("access: no pattern matches clusterctl's own services") {
  CHECK(allows({"all", kOperate, {.services = {"*"}}}, "restart web"));
  CHECK_FALSE(allows({"all", kOperate, {.services = {"*"}}}, "restart clusterctl-ingress"));
  CHECK(allows({"one", kOperate, {.services = {"clusterctl-ingress"}}},
               "restart clusterctl-ingress"));
}

TEST_CASE("access: a new command is closed to oncall and to limited tokens") {
  Inventory inventory;
  inventory.services[ServiceName("web")].service = ServiceName("web");
  const CommandRow row{.name = "defragment", .role = LeastRole::kOperate};
  const Demand demand = demandOfCommand({&row, {parseTarget("web").value()}});
  CHECK_FALSE(refusalOfDemand({"all", kOperate}, demand, inventory));
  CHECK(refusalOfDemand({"pager", kOnCall}, demand, inventory));
  CHECK(refusalOfDemand({"own", kOperate, {.services = {"web"}}}, demand, inventory));
}

TEST_CASE("tokens: one whose limits 0.12.0 would ignore is not where that reads") {
  test::MemoryRegisters registers;
  const std::vector<ops::ApiToken> tokens = {{"pager", kOnCall, "a", {}, ""},
                                             {"viewer", kRead, "b", {}, "", {.services = {"web"}}},
                                             {"ci", kDeploy, "c", {}, "", {.services = {"web-*"}}}};
  for (const ops::ApiToken& token : tokens) REQUIRE(ops::addApiToken(registers, token, false));
  for (const char* key : {"tokens", "limited-tokens"}) CHECK(registers.read(key)->value.isNull());
  CHECK(ops::readApiTokens(registers)->at(1).limits.services == std::set<std::string>{"web"});
  CHECK_FALSE(ops::addApiToken(registers, {"pager", kRead, "d", {}, ""}, false));
  REQUIRE(ops::revokeApiToken(registers, "pager", false));
  CHECK(ops::readApiTokens(registers)->size() == 2);
}

TEST_CASE("audit: it has one refusal of each token and hour, and is no service") {
  test::FakeCluster cluster(1);
  cluster.model().updateMaster([](MasterView& master) { master.has_quorum = true; });
  ManualClock clock;
  AccessAudit audit(cluster, clock);
  AccessAudit other_master(cluster, clock);
  for (const char* token : {"a", "b", "a"}) audit.noteRefusal(token, "clusterctl stop web", "no");
  other_master.noteRefusal("a", "clusterctl stop web", "no");
  clock.advance(std::chrono::hours(1));
  audit.noteRefusal("a", "clusterctl stop db", "no");
  const ops::History history =
      ops::readHistory(cluster.registers(), ops::auditName(ops::AuditChain::kRefusals), 10).value();
  CHECK(history.problems.empty());
  REQUIRE(history.entries.size() == 3);
  CHECK(history.entries.back().change.command == "clusterctl stop db");
  CHECK(ops::servicesWithHistory(cluster.registers())->empty());
}

TEST_CASE("audit: a token sees no argument of a command that was run") {
  using ops::withoutTypedArguments;
  CHECK(withoutTypedArguments("clusterctl -i x run db -- mysql -pSECRET") ==
        "clusterctl -i x run (arguments hidden)");
  CHECK(withoutTypedArguments("clusterctl exec all login SECRET --") ==
        "clusterctl exec (arguments hidden)");
  CHECK(withoutTypedArguments(R"(clusterctl start report --now '--arguments=["-pSECRET"]')") ==
        "clusterctl start report --now (arguments hidden)");
  CHECK(withoutTypedArguments("clusterctl restart run --skip-unreachable") ==
        "clusterctl restart run --skip-unreachable");
}

TEST_CASE("access: a rollback gains only the privileges that the deployed spec lacks") {
  const auto running_as = [](const char* user, std::vector<std::string> capabilities = {}) {
    Manifest manifest;
    manifest.service = ServiceName("web");
    manifest.user = user;
    manifest.capabilities = std::move(capabilities);
    return manifest;
  };
  const auto gained = [](const Manifest& deployed, const Manifest& wanted) {
    return ops::privilegeGained(deployed, wanted, {"root", "0"});
  };
  CHECK(gained(running_as("app"), running_as("root")) == "runs as root");
  CHECK(gained(running_as("app", {"net_admin"}), running_as("root")) == "runs as root");
  CHECK(gained(running_as("app"), running_as("app", {"sys_admin"})) != "");
  CHECK(gained(running_as("app", {"net_admin"}), running_as("app", {"net_admin"})) == "");
  CHECK(gained(running_as("root"), running_as("app", {"sys_admin"})) == "");
  CHECK(gained(running_as("app"), running_as("other")) == "");

  Manifest image = running_as("root");
  image.container.emplace();
  Manifest mounting = image;
  mounting.container->mounts.push_back({"/", "/host"});
  CHECK(gained(image, image) == "");
  CHECK(gained(image, mounting) == "has `mounts`");
  CHECK(gained(mounting, image) == "");
  CHECK(gained(image, running_as("root")) == "runs as root");
}

}  // namespace
}  // namespace cctl::serve::access_test
