// `teams` in cluster.yaml, the table of keys, and what a master admits of a team's manifests.
#include <doctest/doctest.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "model/config/key_classes.h"
#include "model/config/spec.h"
#include "model/config/team_inventory.h"
#include "model/config/team_rules.h"
#include "model/parse/flatten.h"
#include "model/place/placement.h"
#include "model/render/render.h"
#include "model/render/secret_uses.h"
#include "unit/model/inventory_fixture.h"

namespace cctl::teams_test {
namespace {

constexpr char kHosts[] = R"(
cluster: prod
hosts: {'core[1-3]': {}, 'app[1-2]': {vars: {of_host: platform-host-value}}}
groups: {app: 'app[1-2]', core: 'core[1-3]'}
registry: {hosts: 'core[1-3]'}
ingress: {hosts: core}
vars: {region: north, admin: platform-admin-value}
secrets: [admin, {restic: {env: RESTIC}, db: {env: DB}}]
backups: {repository: /srv/backups, env: {RESTIC_PASSWORD: '{{secret.restic}}'}}
)";
constexpr char kTeams[] = R"(
teams:
  search: {services: ['search-*', '!search-db'], hosts: app, memory: 4G,
           uses: [search-db, vars.region], domains: [search.example.com]}
  shop: {services: ['shop*'], hosts: app, memory: 4G, domains: [shop.example.com]}
)";

MemoryFiles platformFiles(const std::string& teams = kTeams) {
  return MemoryFiles({{"inv/cluster.yaml", kHosts + teams},
                      {"inv/templates/db.conf", "platform-template"},
                      {"inv/services/db.yaml",
                       "{service: search-db, place: {hosts: [core1]}, run: [db], stateful: true,"
                       " ports: {main: 5432}, config: [{template: db.conf, path: db.conf}]}"},
                      {"inv/services/billing.yaml",
                       "{service: billing, place: {group: core}, run: [b], ports: {main: auto}}"}});
}

const Inventory& platform() {
  static const Inventory kPlatform = fixture::mustLoad(platformFiles());
  return kPlatform;
}

std::string platformProblems(const std::string& teams, const std::string& manifest = "") {
  MemoryFiles files = platformFiles(teams);
  if (!manifest.empty()) files.put("inv/services/more.yaml", manifest);
  return fixture::textOf(loadInventory(files, "inv").problems);
}

Node nodeOf(const std::string& yaml) {
  Node node;
  Problems problems;
  REQUIRE_MESSAGE(parseYaml(yaml, "sent", node, problems), yaml);
  return node;
}

Json jsonOf(const std::string& yaml) { return Json::parse(nodeOf(yaml).canonical()); }

Json plainManifest() {
  return jsonOf("{service: search-api, run: [bin/api], limits: {memory: 1G}, ports: {http: auto}}");
}

Result<Inventory> send(const std::vector<Json>& manifests, const Inventory& to = platform(),
                       const std::string& text = "") {
  TeamFiles files{.cluster = "prod", .team = "search", .templates = {{"app.conf", text}}};
  for (const Json& one : manifests) files.manifests.push_back(nodeOf(one.dump()));
  return withTeamFiles(withStandIns(to, to.stand_ins), to.teams.at("search"), files);
}

Json edited(const std::string& keys) {
  Json manifest = plainManifest();
  manifest.merge_patch(jsonOf(keys));
  return manifest;
}

// The same keys in the second process of an application.
Json editedProcess(const std::string& keys) {
  Json manifest = plainManifest();
  manifest["processes"] = {{"a", Json::object()}, {"b", jsonOf(keys)}};
  return manifest;
}

void checkRefused(const Result<Inventory>& result, const std::string& key) {
  REQUIRE_FALSE(result.has_value());
  INFO(result.error().message);
  CHECK(result.error().code == Code::kRefused);
  CHECK(result.error().message.contains(key));
  const bool is_own_mistake = key == "limits.memory" || key.starts_with("secret.");
  CHECK(result.error().message.contains("operator") != is_own_mistake);
}

Inventory deployed(const Inventory& sent, const Inventory& to = platform()) {
  StandIns all = to.stand_ins;
  for (const auto& [name, manifest] : sent.services) {
    if (manifest.team.empty() || manifest.is_stand_in) continue;
    const Spec spec = parseSpec(canonicalSpec(sent, manifest, Version("1"))).value();
    all[name] = std::make_shared<const StandIn>(
        StandIn{specDigest(spec), {}, spec.manifest, spec.templates});
  }
  return withStandIns(to, all);
}

std::string sentSecret(const std::string& name) {
  return fmt::format("{{{}: {{env: {}}}}}", name, kSentSecretSource);
}

TEST_CASE("the table has exactly the keys of the reference, and five for jobs") {
  CHECK(std::ranges::equal(keyRows(), referenceKeys(), {}, &KeyRow::path));
  std::vector<std::string_view> for_jobs;
  for (const KeyRow& row : keyRows())
    if (row.for_jobs) for_jobs.push_back(row.path);
  CHECK(for_jobs == std::vector<std::string_view>{"check", "env", "health", "hooks", "run"});
}

TEST_CASE("teams share no name, domain or machinery") {
  const auto with_other = [](const std::string& entry) {
    return platformProblems(std::string(kTeams) + "  other: {memory: 1G, " + entry + "}\n");
  };
  CHECK(with_other("hosts: app, services: ['search-db-*']").contains("also has search-db-*"));
  CHECK(with_other("hosts: app, services: ['s*', '!search-*', '!shop*']").empty());
  CHECK(with_other("hosts: app, services: ['a*b']").contains("is not a name"));
  CHECK(with_other("hosts: app, services: x, domains: shop.example.com").contains("also has"));
  CHECK(with_other("hosts: core, services: x").contains("no registry member"));
  CHECK(with_other("hosts: core, services: x").contains("no ingress"));
  CHECK(with_other("hosts: none, services: x").contains("no group"));
  CHECK(with_other("hosts: app, services: 'c*'").empty());  // not clusterctl-ingress
  CHECK(platformProblems(std::string(kTeams) + "serve: {hosts: [app1]}").contains("no master"));
  CHECK(platformProblems(std::string(kTeams) + "sign_off: {required: true, allowed_signers: f}")
            .contains("sign_off: false"));
}

TEST_CASE("the platform has no name or domain of a team, but may depend on its services") {
  const std::string keys = "place: {group: core}, run: [x], ports: {main: auto}";
  CHECK(platformProblems(kTeams, "{service: search-x, " + keys + "}").contains("of the team"));
  CHECK(platformProblems(kTeams, "{service: search, processes: {x: {}}, " + keys + "}")
            .contains("of the team"));
  CHECK(platformProblems(kTeams,
                         "{service: x, route: {host: shop.example.com, path: /x}, " + keys + "}")
            .contains("domain of the team"));
  CHECK(platformProblems(kTeams,
                         "{service: x, depends_on: [shop], connect: {s: search-api}, " + keys + "}")
            .empty());
}

TEST_CASE("a team's client sends no source, repository or build") {
  const Inventory own = fixture::mustLoad(MemoryFiles(
      {{"inv/cluster.yaml", "{cluster: prod, team: search, secrets: {all: {command: [vault]}}}"},
       {"inv/services/a.yaml",
        "{service: search-app, image: r.example.com/private, build: {}, limits: {memory: 1G},"
        " secrets_from: {file: hidden.env}, env: {A: '{{secret.all}}', B: '{{secret.entry}}'},"
        " connect: {db: search-db},"
        " processes: {web: {secrets: {own: {file: hidden.key}}, env: {C: '{{secret.own}}'}}}}"}}));
  const TeamFiles files = teamFilesOf(own).value();
  const std::string text = writeYaml(files.manifests.at(0));
  for (const char* word : {"vault", "hidden", "private", "build"}) CHECK_FALSE(text.contains(word));

  const Inventory whole = withTeamFiles(platform(), platform().teams.at("search"), files).value();
  const Manifest& web = whole.services.at(ServiceName("search-app-web"));
  CHECK(neededSecrets(whole, web).size() == 3);
  CHECK(web.user == "auto");
  CHECK(web.place.group == "app");
  CHECK_FALSE(web.links.at(0).ordered);
  CHECK(withTeamFiles(platform(), platform().teams.at("shop"), files).error().code == Code::kUsage);
}

TEST_CASE("each denied key and exceeded bound is refused, also inside processes") {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"capabilities", "{capabilities: [net_bind_service]}"},
      {"mounts", "{mounts: [{host: /srv, inside: /srv}]}"},
      {"setuid", "{setuid: true}"},
      {"tags", "{tags: [public]}"},
      {"novel", "{novel: false}"},
      {"health.novel", "{health: {novel: 1}}"},
      {"limits.cpus", "{limits: {cpus: 0}}"},
      {"ports.http.all_addresses", "{ports: {http: {port: auto, all_addresses: true}}}"},
      {"teams.search.public", "{ports: {http: {port: auto, public: true}}}"},
      {"ports.http", "{ports: {http: 8080}}"},
      {"ports",
       "{ports: {a: auto, b: auto, c: auto, d: auto, e: auto, f: auto, g: auto, h: auto}}"},
      {"user", "{user: root}"},
      {"user", "{user: nobody}"},
      {"sandbox", "{sandbox: off}"},
      {"workdir", "{workdir: /etc}"},
      {"workdir", "{workdir: '{{data_dir}}/../..'}"},
      {"workdir", "{workdir: '{{root}}'}"},
      {"limits.memory", "{limits: {memory: null}}"},
      {"limits.nice", "{limits: {nice: -1}}"},
      {"limits.oom_score", "{limits: {oom_score: -1}}"},
      {"limits.nofile", "{limits: {nofile: 65537}}"},
      {"logs", "{logs: {max_size: 512M, keep: 2}}"},
      {"backup.keep", "{stateful: true, backup: {keep: 29d}}"},
      {"stop.grace", "{stop: {grace: 61m}}"},
      {"upgrade.drain", "{upgrade: {drain: 61m}}"},
      {"upgrade.min_drain", "{upgrade: {min_drain: 61m}}"},
      {"upgrade.observe", "{upgrade: {observe: 61m}}"},
      {"health.start_timeout", "{health: {start_timeout: 61m}}"},
      {"hooks.pre_start.timeout", "{hooks: {pre_start: {run: [x], timeout: 61m}}}"},
      {"hooks.pre_stop.timeout", "{hooks: {pre_stop: {run: [x], timeout: 61m}}}"},
      {"check.timeout", "{check: {run: [x], timeout: 61m}}"},
      {"reload.timeout", "{reload: {run: [x], timeout: 61m}}"},
      {"schedule.timeout", "{ports: null, schedule: {cron: '@deploy', timeout: 61m}}"},
      {"teams.search.hosts", "{place: {group: all}}"},
      {"teams.search.hosts", "{place: {hosts: [app1, core1]}}"},
      {"teams.search.hosts", "{place: {hosts: [nowhere]}}"},
      {"place.apart", "{place: {apart: [billing]}}"},
      {"depends_on", "{depends_on: [search-db]}"},
      {"data_of", "{data_of: search-db}"},
      {"teams.search.uses", "{connect: {b: billing}}"},
      {"teams.search.uses", "{connect: {b: shop}}"},
      {"connect.db.ordered", "{connect: {db: {service: search-db, ordered: true}}}"},
      {"connect.db.local_port", "{connect: {db: {service: search-db, local_port: 5432}}}"},
      {"route.host", "{route: {host: shop.example.com, path: /x}}"},
      {"route.host", "{route: {host: a.search.example.com}}"},
      {"route.redirect_from", "{route: {host: search.example.com, redirect_from: example.com}}"},
      {"secret.db", "{route: {host: search.example.com, basic_auth: '{{secret.db}}'}}"},
      {"secrets.key.command", "{secrets: {key: {command: [id]}}}"},
      {"secrets.key.env", "{secrets: [{key: {env: HOME}}]}"},
      {"secrets_from", "{secrets_from: {file: f}}"},
      {"secrets.restic", "{secrets: " + sentSecret("restic") + "}"},
      {"vars.admin", "{secrets: [admin]}"}};
  REQUIRE(send({plainManifest()}).has_value());
  REQUIRE(send({editedProcess("{}")}).has_value());
  for (const auto& one : cases) {
    INFO(one.second);
    checkRefused(send({edited(one.second)}), one.first);
    checkRefused(send({editedProcess(one.second)}), one.first);
  }
  checkRefused(send({edited("{image: r.example.com/x, ports: null}")}), "image");
  checkRefused(send({edited("{image: true, network: host}")}), "network");
  checkRefused(send({edited("{build: {run: make}}")}), "build");
  checkRefused(send({edited("{hooks: {post_deploy: {run: [x], timeout: 2h}}}")}), "post_deploy");
  for (const char* name : {"billing", "search-db", "shop", "clusterctl-ingress"})
    checkRefused(send({edited(fmt::format("{{service: {}}}", name))}), "teams.search.services");
}

TEST_CASE("a team's templates reach only its own values, and those in `uses`") {
  const Json manifest =
      edited("{stateful: true, backup: true, vars: {own: mine}, secrets: " + sentSecret("key") +
             ", config: [{template: app.conf, path: a}]}");
  for (const char* text :
       {"{{secret.restic}}", "{{secret.db}}", "{{#secret}}{{restic}}{{/secret}}"})
    checkRefused(send({manifest}, platform(), text), "secret.");
  for (const char* text : {"{{vars.admin}}", "{{vars.of_host}}", "{{#vars}}{{admin}}{{/vars}}",
                           "{{^vars.admin}}x{{/vars.admin}}"})
    checkRefused(send({manifest}, platform(), text), "teams.search.uses");
  checkRefused(
      send({edited("{stateful: true, backup: {dump: [d, '{{secret.restic}}'], load: [l]}}")}),
      "secret.restic");
  CHECK(send({edited("{config: [{file: db.conf, path: a}]}")}).error().code == Code::kBadInput);

  Inventory whole =
      send({manifest}, platform(), "{{vars.region}} {{vars.own}} {{secret.key}}").value();
  RenderInput input = sampleInput(whole, whole.services.at(ServiceName("search-api")));
  CHECK(input.secrets.contains("restic"));
  CHECK(renderInstance(input).value().files.at(0).content == "north mine (secret key)");
  // The renderer does not rely on the admission.
  for (const char* text : {"{{secret.restic}}", "{{vars.admin}}"}) {
    whole.templates.at("app.conf").text = text;
    CHECK_FALSE(renderInstance(input).has_value());
  }
}

TEST_CASE("no plain program shares a directory with an image's volumes") {
  const Json owner = edited("{stateful: true}");
  const std::string image = "image: true, ports: null, volumes: {data: /data}";
  const Json guest = edited("{service: search-job, data_of: search-api, " + image + "}");
  const Json image_owner = edited("{stateful: true, " + image + "}");
  checkRefused(send({owner, guest}), "data_of");
  CHECK(send({image_owner, guest}).has_value());
  checkRefused(send({image_owner}, deployed(send({owner}).value())), "volumes");
}

TEST_CASE("a team cannot choose a name for the account of another owner") {
  const Inventory sent = send({edited("{image: true, ports: null}")}).value();
  const std::string id = containerUser("auto", "search-api");
  MemoryFiles files = platformFiles();
  files.put("inv/services/x.yaml",
            "{service: x, image: true, place: {group: core}, user: '" + id + "'}");
  CHECK(sent.services.contains(ServiceName("search-api")));
  checkRefused(send({edited("{image: true, ports: null}")}, fixture::mustLoad(files)), "account");
}

TEST_CASE("a handover says how to correct a plain link to another owner") {
  MemoryFiles files = platformFiles();
  files.put("inv/services/x.yaml",
            "{service: x, run: [x], place: {group: app}, connect: {db: search-db}}");
  const Inventory before = fixture::mustLoad(files);
  const auto checked =
      checkTeamManifest(before, before.teams.at("search"), before.services.at(ServiceName("x")));
  CHECK(checked.error().message.contains("by default; give it `ordered: false`"));
}

TEST_CASE("a spec records its team, and a stand-in stays out of the platform's files") {
  const Inventory sent =
      send({edited("{config: [{template: app.conf, path: a}]}")}, platform(), "own").value();
  const Inventory whole = deployed(sent);
  const Manifest& stand_in = whole.services.at(ServiceName("search-api"));
  CHECK(stand_in.is_stand_in);
  CHECK(stand_in.team == "search");
  CHECK(specDigest(whole, stand_in, Version("1")) ==
        specDigest(sent, sent.services.at(stand_in.service), Version("1")));
  CHECK(flattenInventory(whole) == flattenInventory(platform()));
  CHECK(flattenInventory(sent) == flattenInventory(platform()));
}

TEST_CASE("a spec is checked with the defaults of its own release") {
  const auto check = [](const std::string& defaults) {
    const Spec spec = parseSpec(R"({"format":1,"templates":{},"version":"1",)" + defaults +
                                R"("manifest":{"service":"search-api","run":["x"],)"
                                R"("place":{"group":"app"},"limits":{"memory":"1G"}}})")
                          .value();
    return checkTeamManifest(platform(), platform().teams.at("search"), spec.manifest);
  };
  CHECK(check(R"("defaults":2,)").has_value());
  CHECK(check("").error().message.contains("`user`"));
}

// ---- the property

// Harmless and harmful values for a key of any type.
const std::vector<Json>& someValues() {
  static const std::vector<Json> kValues = jsonOf(R"([
      true, false, auto, root, '0', '1', '7', '-5', '80', '100000', 2h, 5s, 64M, 900G, host, nat, off,
      all, app, core, core1, app1, billing, search-db, search-api, /etc, data, none, '@daily',
      search.example.com, shop.example.com, '{{secret.restic}}', '{{vars.admin}}', '{{vars.region}}',
      [core1], [app2], [billing], [sys_admin], [bin/x, '{{vars.of_host}}'], [bin/x], {}, {a: /a},
      {A: '{{#secret}}{{restic}}{{/secret}}'}, {A: b}, [{host: /, inside: /h}]])");
  return kValues;
}

void setKey(Json& manifest, std::string_view path, const Json& value) {
  const size_t dot = path.find('.');
  const std::string key = path.substr(0, dot) == "NAME" ? "http" : std::string(path.substr(0, dot));
  if (!manifest.is_object()) manifest = Json::object();
  if (dot == std::string_view::npos)
    manifest[key] = value;
  else
    setKey(manifest[key], path.substr(dot + 1), value);
}

// Uses nothing of team_rules.h.
void checkConfined(const Inventory& whole, const Manifest& manifest) {
  const std::string& name = manifest.service.str();
  CHECK((name.starts_with("search-") && name != "search-db"));
  CHECK(manifest.user == "auto");
  CHECK_FALSE(manifest.has_default_user);  // which a rootless shim would run as its login
  CHECK(whole.accountOwnerOf(manifest).str().starts_with("search-api"));
  CHECK(manifest.capabilities.empty());
  CHECK(manifest.source.find("mounts") == nullptr);
  CHECK(
      (!manifest.container || (!manifest.container->setuid && !manifest.container->host_network)));
  for (const HostName& host : eligibleHosts(whole, manifest)) CHECK(host.str().starts_with("app"));
  REQUIRE(manifest.limits.memory.has_value());
  CHECK(quotaOfInstance(manifest) >= manifest.limits.memory.value_or(0));
  for (const Port& port : manifest.ports) CHECK((port.isAuto() && !port.is_public));
  for (const HttpRoute& route : manifest.routes) CHECK(route.host == "search.example.com");
  for (const ServiceName& needed : manifest.depends_on) CHECK(whole.teamOf(needed) != nullptr);
  if (const auto rendered = renderInstance(sampleInput(whole, manifest))) {
    CHECK_FALSE(rendered->facts.contains("platform-"));
    CHECK_FALSE(rendered->facts.contains("(secret restic)"));
  }
}

TEST_CASE("whatever edit is admitted runs as its own account, on the team's hosts") {
  constexpr int kEditsOfEachKey = 16;
  std::mt19937 random(165);  // NOLINT(cert-msc32-c,cert-msc51-cpp,bugprone-random-generator-seed)
  const auto any_value = [&] { return someValues()[random() % someValues().size()]; };
  size_t admitted = 0;
  size_t refused = 0;
  for (const KeyRow& row : keyRows())
    for (int i = 0; i < kEditsOfEachKey; ++i) {
      Json manifest = i % 4 < 2 ? plainManifest() : edited("{image: true, ports: null}");
      if (i % 2 == 1) manifest["processes"] = {{"a", Json::object()}, {"b", Json::object()}};
      setKey(i % 2 == 1 ? manifest["processes"]["b"] : manifest, row.path, any_value());
      INFO(manifest.dump());
      const Result<Inventory> whole = send({manifest});
      if (!whole) {
        if (whole.error().code == Code::kRefused) ++refused;
        continue;
      }
      ++admitted;
      for (const auto& [name, one] : whole->services)
        if (!platform().services.contains(name))
          checkConfined(*whole, one);
        else
          CHECK(one.source == platform().services.at(name).source);
    }
  CHECK(admitted > 50);
  CHECK(refused > 50);
}

}  // namespace
}  // namespace cctl::teams_test
