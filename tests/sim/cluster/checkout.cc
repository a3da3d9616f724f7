#include "sim/cluster/checkout.h"

#include <cstdlib>

#include "protocol/endpoint_probe.h"
#include "protocol/runs.h"
#include "sim/ops/election.h"
#include "sim/ops/fake_release.h"
#include "sim/ops/scenarios.h"

namespace cctl::opsim {
namespace {

constexpr int kClusterHosts = 5;
constexpr int kValuesOfEach = 3;
constexpr char kUsesValues[] =
    "env: {TOKEN: \"{{secret.token}}\", COLOR: \"{{vars.color}}\", SETTING: value0, "
    "SPOT: \"{{vars.spot}}\"}\nvars: {spot: any}\n"
    "vars_for: [{hosts: host4, vars: {spot: host4}}, {instances: 1, vars: {spot: second}}]\n";
constexpr char kSiteRoute[] = "route: {host: shop.example.com}";

void deployFirstVersion(World& world, const std::string& service) {
  if (releasesAreImages()) {
    const std::string manifest = "services/" + service + ".yaml";
    if (service == "job")
      world.editFile(manifest, "run:", "image: true\nrun:");
    else
      world.editFile(manifest, "{main: auto}", "{main: {inside: 80}}\nimage: true");
    if (service == "web") world.editFile(manifest, "run:", "init: auto\nassets: /bin\nrun:");
    if (service == "db") world.editFile(manifest, "run:", "volumes: {rows: /data}\nrun:");
  }
  mustRun(world, deploy(service, "1"));
}

World makeBasicWorld() {
  ::setenv("SIM_TOKEN0", "secret0", 1);
  World world(kClusterHosts,
              "keep_releases: 1\nsecrets: {token: {env: SIM_TOKEN0}}\nvars: {color: color0}\n");
  world.editFile("cluster.yaml", "groups: {", "groups: {back: \"host[3-5]\", ");
  world.putService("web", fmt::format("{{group: back, count: {}}}", webInstancesOf({})),
                   std::string("failover: {after: 4s}\n") + kUsesValues);
  putDependent(world, "front", "{hosts: [host1, host4]}", "web", "restart");
  world.putService("db", "{group: back, count: 1}");
  world.editFile("services/db.yaml", "order: start-first, drain: 1s}",
                 "drain: 1s}\nstateful: true");
  for (const std::string service : {"web", "front", "db"})
    world.editFile("services/" + service + ".yaml", "health: {", "health: {start_timeout: 8s, ");
  world.putFile("services/job.yaml",
                "service: job\nplace: {group: back, count: 1}\nrun: [bin/server]\n"
                "schedule: \"30 2 * * *\"\n");
  if (releasesAreImages()) {
    world.editFile("services/job.yaml", "30 2 * * *", "@deploy");
  }
  if (hostsMayHang()) {
    world.editFile("services/web.yaml", "{tcp: main}", "{http: \"main:/\"}");
  }
  if (webHasLargeBatches()) world.editFile("services/web.yaml", "batch: 1, ", "");
  if (webHasHealthRules()) {
    world.editFile("services/job.yaml", "count: 1", "count: 2");
    world.editFile("services/web.yaml", "{tcp: main}", "{tcp: main, interval: 1s}");
    world.editFile("services/web.yaml", "upgrade: {observe: 0s, ",
                   "restart: {memory: 1G}\nupgrade: {");
  }
  if (databaseHasBackups()) {
    world.editFile("cluster.yaml",
                   "vars:", "backups: {repository: /b, env: {RESTIC_PASSWORD_FILE: /p}}\nvars:");
    world.editFile("services/db.yaml",
                   "run:", "backup: {dump: [bin/server], load: [bin/server]}\nrun:");
  }
  if (databaseHasBackups() && !clusterHasReplicaSet()) {
    world.editFile("services/db.yaml", "\nrun:", "\nhooks: {pre_deploy: [bin/server]}\nrun:");
  }
  for (const char* service : {"web", "front", "db", "job"}) deployFirstVersion(world, service);
  if (clusterHasReplicaSet()) {
    putReplicaSet(world, "pg", "{group: back, per_host: 1}",
                  "backup: {dump: [bin/server], load: [bin/server]}\n");
    mustRun(world, deploy("pg", "1"));
  }
  world.hosts.at(world.desired("db").placement.at(0)).data[{"db", 0}] = "rows";
  for (auto& [name, host] : world.hosts) host.reaches_snapshot = databaseHasBackups();
  return world;
}

World withShop(World world) {
  world.editFile("cluster.yaml", "vars:", "ingress: {hosts: host2}\nvars:");
  ::setenv("SIM_STAFF", fmt::format("staff:$2y$05${:a<53}", "").c_str(), 1);
  world.editFile("cluster.yaml", "secrets: {", "secrets: {staff: {env: SIM_STAFF}, ");
  world.putService(
      "shop", "{hosts: [host3, host4]}",
      fmt::format("{}hooks: {{pre_deploy: [bin/server], post_deploy: [bin/server]}}\n"
                  "processes: {{site: {{{}}}, worker: {{place: {{hosts: [host4]}}}}}}\n",
                  kUsesValues, kSiteRoute));
  world.editFile("services/shop.yaml", "health: {", "health: {start_timeout: 8s, ");
  mustRun(world, deploy(kIngressService, kSystemVersion));
  deployFirstVersion(world, "shop");
  return world;
}

void editShop(const Checkout& checkout, World& world) {
  world.editFile("services/shop.yaml", "value0", fmt::format("value{}", checkout.setting));
  if (checkout.renames_process) world.editFile("services/shop.yaml", "worker:", "mailer:");
  if (!checkout.moves_route && checkout.setting == 1)
    world.editFile("services/shop.yaml", "route: {", "route: {basic_auth: \"{{secret.staff}}\", ");
  if (!checkout.moves_route && checkout.setting == 2)
    world.editFile("services/shop.yaml", "shop.example.com", "[shop.example.com, 192.0.2.7]");
  if (!checkout.moves_route) return;
  world.editFile("services/shop.yaml", kSiteRoute, "");
  world.editFile("services/web.yaml", "env:", std::string(kSiteRoute) + "\nenv:");
}

}  // namespace

bool& databaseHasBackups() {
  static bool has_backups = false;
  return has_backups;
}

bool& clusterHasReplicaSet() {
  static bool has_replica_set = false;
  return has_replica_set;
}

bool& hostsMayHang() {
  static bool may = false;
  return may;
}

bool& webHasHealthRules() {
  static bool has_rules = false;
  return has_rules;
}

bool& webHasLargeBatches() {
  static bool has_large_batches = false;
  return has_large_batches;
}

int webInstancesOf(const Checkout& checkout) {
  return checkout.web_count * (webHasLargeBatches() ? 4 : 1);
}

bool& schedulesHaveIncidents() {
  static bool has_incidents = false;
  return has_incidents;
}

void Checkout::edit(const std::string& subject) {
  if (subject == "secret")
    ++secret;  // a replaced value never returns
  else if (subject == "variable")
    variable = (variable + 1) % kValuesOfEach;
  else if (subject == "setting")
    setting = (setting + 1) % kValuesOfEach;
  else if (subject == "more")
    web_count = 3;
  else if (subject == "fewer")
    web_count = 1;
  else if (subject == "alerts")
    has_alerts = !has_alerts;
  else if (subject == "route")
    moves_route = !moves_route;
  else if (subject == "process")
    renames_process = !renames_process;
  else
    throw std::invalid_argument("unknown edit " + subject);
}

const World& deployedWorld(bool with_shop) {
  static const World basic = makeBasicWorld();
  if (!with_shop) return basic;
  static const World whole = withShop(basic);
  return whole;
}

const std::shared_ptr<const Inventory>& inventoryOf(const Checkout& checkout, bool with_shop) {
  static std::map<std::pair<Checkout, bool>, std::shared_ptr<const Inventory>> loaded;
  std::shared_ptr<const Inventory>& inventory = loaded[{checkout, with_shop}];
  if (inventory) return inventory;
  World world = deployedWorld(with_shop);
  const std::string variable = fmt::format("SIM_TOKEN{}", checkout.secret);
  ::setenv(variable.c_str(), fmt::format("secret{}", checkout.secret).c_str(), 1);
  world.editFile("cluster.yaml", "SIM_TOKEN0", variable);
  world.editFile("cluster.yaml", "color0", fmt::format("color{}", checkout.variable));
  world.editFile("services/web.yaml", "value0", fmt::format("value{}", checkout.setting));
  world.editFile("services/web.yaml", fmt::format("count: {}", webInstancesOf({})),
                 fmt::format("count: {}", webInstancesOf(checkout)));
  if (with_shop) editShop(checkout, world);
  if (checkout.has_alerts || checkout.is_uncommitted)
    world.editFile("cluster.yaml",
                   "vars:", "alerts: [{on: [crash], host_exec: [/bin/page]}]\nvars:");
  if (checkout.is_uncommitted) {
    world.editFile("cluster.yaml", "vars: {color: ",
                   fmt::format("require_committed: true\nvars: {{color: {}", kUncommittedText));
    world.editFile("cluster.yaml", "/bin/page", fmt::format("/bin/{}", kUncommittedText));
    world.editFile("services/web.yaml", "SETTING: ", fmt::format("SETTING: {}", kUncommittedText));
  }
  if (checkout.scales_db) world.editFile("services/db.yaml", "count: 1", "count: 2");
  if (checkout.lacks_host5) {
    world.editFile("cluster.yaml", "host[3-5]", "host[3-4]");
    world.editFile("cluster.yaml", "host[1-5]", "host[1-4]");
    world.editFile("cluster.yaml", "  host5: {}\n", "");
  }
  return inventory = world.inventory();
}

}  // namespace cctl::opsim
