// The conversion of Compose projects, from files in memory.
#include <doctest/doctest.h>

#include "model/compose/convert.h"
#include "model/compose/read_project.h"
#include "model/parse/load.h"
#include "model/parse/secret_collection.h"
#include "model/render/render.h"

namespace cctl::compose {
namespace {

using Texts = std::map<std::string, std::string>;

std::optional<std::string> shellVariable(const std::string& name) {
  return name == "SHELL_SET" ? std::optional<std::string>("shell") : std::nullopt;
}

class Imported {
 public:
  explicit Imported(const std::string& yaml, Texts others = {}) {
    others["compose.yaml"] = yaml;
    MemoryFiles files(others);
    for (const auto& [name, text] : others) files.put("/p/" + name, text);
    const auto survey = [&](const std::string& path) {
      LocalPath found;
      for (const auto& [name, text] : others)
        if (isAtOrBelow("/p/" + name, joinPath("/p", path))) found.files["/p/" + name] = false;
      if (!found.files.empty())
        found.kind = files.read(path) ? LocalPath::Kind::kFile : LocalPath::Kind::kDirectory;
      return found;
    };
    const Machine machine{files, shellVariable, "/p", survey};
    const Result<Project> project = readProject({}, machine);
    if (!project) {
      findings_ = project.error().message;
      return;
    }
    result_ = convertProject(*project, {"c", "h"}, machine);
    for (const Problems& list : {project->ignored, result_.notes})
      for (const Problem& one : list.sorted()) findings_.append(one.text()).append("\n");
    for (const auto& [name, why] : result_.refused)
      findings_ += fmt::format("refused {}: {}\n", name, why[0].text());
  }

  const Conversion& result() const { return result_; }
  void reports(const char* text) const {
    CHECK_MESSAGE(findings_.find(text) != std::string::npos, text, " in ", findings_);
  }
  void has(const char* service, const char* text) const {
    INFO(findings_);
    const std::string& manifest = result_.files.at(fmt::format("services/{}.yaml", service));
    CHECK_MESSAGE(manifest.find(text) != std::string::npos, text, " in ", manifest);
  }

  Rendered render(const char* service) const {
    INFO(findings_);
    MemoryFiles files;
    files.put("i/cluster.yaml", "cluster: c\nhosts: {h: {}}\n");
    for (const auto& [name, text] : result_.files) files.put("i/" + name, text);
    const Result<Inventory> inventory = loadInventoryOrError(files, "i");
    if (!inventory) FAIL(inventory.error().message);
    RenderInput input = sampleInput(*inventory, inventory->services.at(ServiceName(service)));
    if (const auto text = files.read("i/secrets/p/values.yaml"))
      input.secrets = parseSecretCollection(*text, SecretFormat::kYaml, shellVariable).value();
    return renderInstance(input).value();
  }

 private:
  Conversion result_;
  std::string findings_;
};

TEST_CASE("compose: variables come from the shell, .env, env_file and environment") {
  const Imported project(R"(services:
  a:
    image: a
    command: run "two words" '$$HOME' ${NONE:-${DOT}} {{{x}}
    env_file: [a.env, {path: absent, required: false}]
    environment: [B=own, SHELL_SET, GONE, "E=${NONE}", a.b=1, LISTEN_ADDR=:80])",
                         {{".env", "DOT=1\r\nDOT=dot\r\nSHELL_SET=file\r\n"},
                          {"a.env", "A=$DOT # note\nB=file\nGONE=1\n"}});
  const Rendered a = project.render("a");
  CHECK(a.argv == Words{"run", "two words", "$HOME", "dot", "{{{x}}"});
  for (const auto& one : Texts{{"A", "dot"},
                               {"B", "own"},
                               {"SHELL_SET", "shell"},
                               {"E", ""},
                               {"a.b", "1"},
                               {"LISTEN_ADDR", ":80"}})
    CHECK(a.env.at(one.first) == one.second);
  CHECK_FALSE(a.env.contains("GONE"));
  project.reports("NONE is not set");
}

TEST_CASE("compose: numbers, escapes and comments mean what they do in Compose") {
  const Imported project(
      "services: {a: {image: a, command: 'a\\nb', env_file: e, environment: {A: 022, B: 1.10, C: "
      "'022'}}}",
      {{"e", "D=a\t#b"}});
  project.has("a", "A: 18\n  B: 1.1\n  C: 022\n  D: \"a\\t#b\"");
  CHECK(project.render("a").argv == Words{"a\nb"});
}

TEST_CASE("compose: lines may end in a carriage return alone") {
  Imported("services:\r  a: {image: a, env_file: e}\r", {{"e", "A=1\rB=2\r"}})
      .has("a", "A: 1\n  B: 2");
}

TEST_CASE("compose: files are extended, included and merged") {
  const Imported project(
      R"(include: [sub/more.yaml]
services:
  a: {extends: {file: sub/base.yaml, service: base}, ports: ["80:80"], command: [one], environment: [A=1, B=1]}
  debug: {image: d, profiles: [debug]})",
      {{"sub/base.yaml", "services: {base: {image: a, env_file: base.env, privileged: true}}"},
       {"sub/base.env", "C=1"},
       {"sub/more.yaml", "services: {b: {image: 'b:$TAG'}}"},
       {"sub/.env", "TAG=7"},
       {"compose.override.yaml",
        "services:\n  a:\n    privileged: !reset null\n    command: [two]\n    environment: {B: "
        "2}\n    ports: !override\n      - {target: 80, published: 81, host_ip: 127.0.0.1}"}});
  project.has("a", "run: [two]\nports: {main: {port: 81, inside: 80, local: true}}");
  project.has("a", "A: 1\n  B: 2\n  C: 1");
  CHECK(project.result().services.at("b").release.version == "7");
  project.reports("it needs --profile debug");
}

TEST_CASE("compose: a mistake, a refusal and an ignored key have their line") {
  for (const auto& [keys, expected] :
       Texts{{"port: [80]", "did you mean \"ports\""},
             {"ports: ['80:http']", "is not a port"},
             {"ports: 80", "expected a list"},
             {"command: a && b", "use sh -c"},
             {"user: ${WHO:?say who}", "WHO has no value: say who"},
             {"env_file: none", "no such file"},
             {"volumes: ['v:/v']", "not defined"},
             {"depends_on: [a]", "wait for each other"},
             {"depends_on: [b]", "no service \"b\""},
             {"extends: a", "refers to itself"},
             {"mem_limit: lots", "not a size"},
             {"privileged: yes", "refused a"},
             {"volumes: ['/var/run/docker.sock:/s']", "Docker socket"},
             {"network_mode: none", "refused a"},
             {"cap_add: [FLY]", "refused a"},
             {"deploy: {placement: {}}", "deploy.placement"}}) {
    const Imported project("services:\n  a:\n    image: a\n    " + keys);
    project.reports("compose.yaml:4:");
    project.reports(expected.c_str());
  }
}

TEST_CASE("compose: passwords render unchanged, and are only in the private file") {
  const std::string config = " user = me\npassword = hush7 # {{x}}\n\n";
  const Imported project(R"(services:
  a:
    image: a
    entrypoint: [serve, --requirepass, hush1 x, -phush2]
    healthcheck: {test: "check --token=hush3"}
    environment: {DB_PASS: hush2, KEY_FILE: /y, URL: "pg://me:hush4%40@db/x?password=hush5", X: "{$API_KEY}", DB_USER: shop, DB_PASSWORD: shop}
    volumes: [./app.ini:/app.ini, ./t:/y, ./db_password:/z]
    secrets: [s]
secrets: {s: {file: s.txt}})",
                         {{".env", "API_KEY=hush6"},
                          {"app.ini", config},
                          {"t", "hush9"},
                          {"db_password", "hush0"},
                          {"s.txt", "hush8\n"}});
  for (const auto& file : project.result().files)
    CHECK_MESSAGE(containsAny(file.second, "hush") == (file.first == "secrets/p/values.yaml"),
                  file.second);
  const Rendered a = project.render("a");
  CHECK(a.argv == Words{"serve", "--requirepass", "hush1 x", "-phush2"});
  CHECK(a.env.at("URL") == "pg://me:hush4%40@db/x?password=hush5");
  CHECK(a.env.at("X") == "{hush6}");
  CHECK(a.files.at(0).content == config);
  CHECK(a.files.at(1).content == "hush8\n");
  project.has("a", "DB_USER: shop");
}

TEST_CASE("compose: a short option takes a password only in the clients that define it so") {
  const Imported project(R"(services:
  a: {image: a, command: [curl, -s, -u, "me:hush1", -H, "Authorization: Bearer hush2"]}
  b: {image: a, command: [mysqladmin, ping, -uroot, -phush3]}
  c: {image: a, command: [sh, -c, "sqlcmd -P 'x hush4'; redis-cli -a hush5 && cp -a /from /to"]}
  d: {image: a, command: [sh, -c, "mysql -p$$FROM_ENV"], healthcheck: {test: "probe -p 8080"}})");
  for (const auto& file : project.result().files)
    CHECK_MESSAGE(containsAny(file.second, "hush") == (file.first == "secrets/p/values.yaml"),
                  file.second);
  CHECK(project.render("b").argv == Words{"mysqladmin", "ping", "-uroot", "-phush3"});
  project.has("c", "cp -a /from /to");
  project.has("d", "mysql -p$FROM_ENV");
  project.has("d", "probe -p 8080");
}

TEST_CASE("compose: names lead to the services of a common network, and only depends_on orders") {
  const Imported project(R"(services:
  api: {image: a, environment: {URL: "pg://db:1234@db/x"}, networks: [default, back]}
  db: {image: postgres, container_name: pg.local, networks: [back]}
  web: {image: w, ports: ["80:80", "53:53/udp"], command: "--to api:8000", depends_on: [api]}
networks: {back: })");
  project.has("db", "ports: {main: {inside: 5432, local: true}}");
  project.has("api", "{inside: 8000, local: true}");
  project.has("api", "db: {service: db, ordered: false, aliases: [pg.local]}");
  project.has("api", "web: {service: web, port: tcp80, ordered: false}");
  project.has("web", "connect: {api: api}");
  CHECK(project.render("web").env.at("PORT_UDP53") == "53");
  CHECK(project.result().rounds == std::vector<Words>{{"db"}, {"api", "web"}});
}

TEST_CASE("compose: no two processes of a service write to its data at once") {
  const Imported project(R"(services:
  a: {image: a, volumes: ["own:/own", "both:/both", "./data:/data", "./conf:/conf:ro"]}
  b: {image: b, volumes: ["both:/both", "./blob.bin:/blob"]}
volumes: {own: , both: })",
                         {{"data/x", "x"}, {"conf/a.conf", "a"}, {"blob.bin", "\x01"}});
  project.has("a", "volumes: {data: /data, own: /own}\nstateful: true");
  project.has("a", "mount: /conf/a.conf");
  project.has("b", "{host: /srv/clusterctl-volumes/c/p_both, inside: /both, create: true}");
  project.has("b", "order: stop-first");
  CHECK(project.result().data.to_volumes.at("a") == Texts{{"data", "/p/data"}});
  CHECK(project.result().data.to_host ==
        Texts{{"/srv/clusterctl-volumes/c/p/blob.bin", "/p/blob.bin"}});
}

TEST_CASE("compose: a task with the same image becomes one hook") {
  const std::string start = R"(services:
  db: {image: redis}
  a: &a {build: ., depends_on: {task: {condition: service_completed_successfully}}}
  b: *a
  task: {command: migrate, environment: [MODE=up], depends_on: [db], )";
  const Imported same(start + "build: .}");
  CHECK(same.render("a").pre_deploy == Words{"env", "MODE=up", "migrate"});
  CHECK(same.render("b").pre_deploy.empty());
  same.has("a", "connect: {db: db}");
  same.has("b", "depends_on: [a]");
  const Imported other(start + "image: other}");
  other.reports("it has another image");
  CHECK(other.result().refused.size() == 3);
}

}  // namespace
}  // namespace cctl::compose
