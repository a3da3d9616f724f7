// The conversion of Compose projects, from files in memory.
#include <doctest/doctest.h>

#include "compose_machine.h"
#include "model/compose/convert.h"
#include "model/compose/read_project.h"
#include "model/compose/service_names.h"
#include "model/parse/load.h"
#include "model/parse/secret_collection.h"
#include "model/render/render.h"

namespace cctl::compose {
namespace {

class Imported {
 public:
  explicit Imported(const std::string& yaml, Texts others = {}, const Texts& manifests = {}) {
    others["compose.yaml"] = yaml;
    const MemoryMachine memory(others);
    const Machine machine = memory.get();
    Result<Project> project = readProject({}, machine);
    if (!project) {
      findings_ = project.error().message;
      return;
    }
    nameServices(*project, ".", manifests);
    result_ = convertProject(*project, {"c", "h"}, machine);
    for (const Problems& list : {project->ignored, result_.notes})
      for (const Problem& one : list.sorted()) findings_.append(one.text()).append("\n");
    for (const auto& [name, why] : result_.refused)
      findings_ += fmt::format("refused {}: {}\n", name, why[0].text());
  }

  const Conversion& result() const { return result_; }
  void reports(const char* text) const {
    CHECK_MESSAGE(findings_.contains(text), text, " in ", findings_);
  }
  void has(const char* service, const char* text) const {
    INFO(findings_);
    const std::string& manifest = result_.files.at(fmt::format("services/{}.yaml", service));
    CHECK_MESSAGE(manifest.contains(text), text, " in ", manifest);
  }

  void hides(const char* word) const {
    for (const auto& file : result_.files)
      CHECK_MESSAGE(containsAny(file.second, word) == (file.first == "secrets/p/values.yaml"),
                    file.second);
  }

  Rendered render(const char* service, const Texts& rotated = {}) const {
    INFO(findings_);
    MemoryFiles files;
    files.put("i/cluster.yaml", "cluster: c\nhosts: {h: {}}\n");
    for (const auto& [name, text] : result_.files) files.put("i/" + name, text);
    const Result<Inventory> inventory = loadInventoryOrError(files, "i");
    if (!inventory) FAIL(inventory.error().message);
    RenderInput input = sampleInput(*inventory, inventory->services.at(ServiceName(service)));
    if (const auto text = files.read("i/secrets/p/values.yaml"))
      input.secrets = parseSecretCollection(*text, SecretFormat::kYaml, shellVariable).value();
    for (const auto& [name, value] : rotated) input.secrets.at(name) = value;
    return renderInstance(input).value();
  }

 private:
  Conversion result_;
  std::string findings_;
};

TEST_CASE("compose: the source tree does not hide the code of a built image") {
  const std::string project = "services: {web: {build: ., volumes: ['.:/app']}}";
  Imported(project, {{"Dockerfile", "FROM x\nCOPY --chown=app . /app"}}).reports("refused web");
  Imported(project, {{"Dockerfile", "FROM x\nCOPY requirements.txt ."}}).has("web", "mounts:");
}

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
  project.has("a", "A: 18\n  B: 1.1\n  C: 022\n");
  CHECK(project.render("a").env.at("D") == "a\t#b");
  CHECK(project.render("a").argv == Words{"a\nb"});
}

TEST_CASE("compose: a reservation of memory becomes limits.reserve") {
  Imported("services: {a: {image: a, mem_reservation: 512m}}").has("a", "reserve: 512M");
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
  project.hides("hush");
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
  project.hides("hush");
  CHECK(project.render("b").argv == Words{"mysqladmin", "ping", "-uroot", "-phush3"});
  project.has("c", "cp -a /from /to");
  project.has("d", "mysql -p$FROM_ENV");
  project.has("d", "probe -p 8080");
}

TEST_CASE("compose: a password that may be an ordinary word is reported where it stays") {
  const Imported project(R"(services:
  db: {image: db, environment: {DB_PASSWORD: hunter}}
  a: {image: a, command: [login, hunter], environment: {WORD: hunter}, healthcheck: {test: probe hunter}})");
  project.reports("`run` has a word that equals the value of DB_PASSWORD");
  project.reports("`env` has a word that equals the value of DB_PASSWORD");
  project.reports("`health` has a word that equals the value of DB_PASSWORD");
}

TEST_CASE("compose: names lead to the services of a common network, and only depends_on orders") {
  const Imported project(R"(services:
  api: {image: a, environment: {URL: "pg://db:1234@db/x"}, networks: [default, back]}
  db: {image: postgres, container_name: pg.local, networks: [back]}
  web: {image: w, ports: ["80:80", "53:53/udp"], command: "--to api:8000", depends_on: [api]}
networks: {back: })");
  project.has("db", "ports: {main: {inside: 5432, local: true}}");
  project.has("api", "{inside: 8000, local: true}");
  project.has("api",
              "db: {service: db, ordered: false, wait_if_stopped: false, aliases: [pg.local]}");
  project.has("api",
              "web: {service: web, port: tcp80, ordered: false, wait_if_stopped: false, aliases: "
              "[p-web-1]}");
  project.has("web", "connect: {api: {service: api, wait_if_stopped: false, aliases: [p-api-1]}}");
  CHECK(project.render("web").env.at("PORT_UDP53") == "53");
  CHECK(project.result().rounds == std::vector<Words>{{"db"}, {"api", "web"}});
}

TEST_CASE("compose: peers are ready when they listen, unless one is known to be healthy alone") {
  const std::string peers = R"(services:
  client: {image: a, command: "one:1", healthcheck: {test: [CMD, check]}}
  one: {image: a, command: "two:2", healthcheck: {test: [CMD, check]}}
  two: {image: a, command: "one:2", healthcheck: {test: [CMD, check]})";
  const Imported together(peers + ", depends_on: [one]}");
  together.has("one", "tcp: tcp2");
  together.has("two", "tcp: main");
  together.has("client", "exec: [check]");
  together.reports("one and two may need each other");
  const Imported ordered(peers + ", depends_on: {one: {condition: service_healthy}}}");
  for (const char* name : {"one", "two"}) ordered.has(name, "exec: [check]");
}

TEST_CASE("compose: the address of a UDP port gives no TCP port") {
  const Imported project(R"(services:
  app: {image: a, command: "stats:8125 udp://log:514 dns:53"}
  dns: {image: d, expose: [53, 53/udp]}
  log: {image: l, expose: [80]}
  stats: {image: s, ports: ["8125:8125/udp"]})");
  project.has("stats", "{main: {port: 8125, inside: 8125, protocol: udp");
  project.has("log", "{main: {inside: 80,");
  project.has("dns", "{main: {inside: 53,");
}

TEST_CASE("compose: no two processes of a service write to its data at once") {
  const Imported project(R"(services:
  a: {image: a, volumes: ["own:/own", "both:/both", "./data:/data", "./conf:/conf:ro"]}
  b: {image: b, volumes: ["both:/both", "./blob.bin:/blob", "/cache"]}
volumes: {own: , both: })",
                         {{"data/x", "x"}, {"conf/a.conf", "a"}, {"blob.bin", "\x01"}});
  project.has("a", "volumes: {data: /data, own: /own}\nstateful: true");
  project.has("a", "mount: /conf/a.conf");
  project.has("b", "{host: /srv/clusterctl-volumes/c/p_both, inside: /both, create: true}");
  project.has("b", "stateful: true");
  const DataToCopy& data = project.result().data;
  CHECK(data.to_volumes.at("a").size() == 2);
  CHECK(data.to_host.size() == 2);
  CHECK(data.to_volumes.at("a").at("data").name == "/p/data");
  CHECK(data.to_volumes.at("a").at("own").name == "p_own");
  CHECK(data.to_host.at("/srv/clusterctl-volumes/c/p/blob.bin").name == "/p/blob.bin");
  CHECK(data.to_host.at("/srv/clusterctl-volumes/c/p_both").name == "p_both");
}

TEST_CASE("compose: the server owns a shared volume, and the others are its guests") {
  const Imported project(R"(services:
  jobs: {image: a, volumes: ["files:/uploads"]}
  proxy: {image: b, ports: ["8081:80"], volumes: ["files:/www:ro"]}
  web: {image: a, ports: ["8080:80"], volumes: ["files:/app/files"]}
volumes: {files: })");
  project.has("web", "volumes: {files: /app/files}\nstateful: true");
  project.has("jobs", "volumes: {files: /uploads}");
  project.has("jobs", "data_of: web");
  project.has("proxy", "/services/web/instances/0/data/files, inside: /www, read_only: true}");
  const DataToCopy& data = project.result().data;
  CHECK(data.to_host.empty());
  CHECK(data.to_volumes.size() == 1);
  CHECK(data.to_volumes.at("web").at("files").name == "p_files");
}

TEST_CASE("compose: a task with the same image becomes one hook, and any other a job") {
  const std::string start = R"(services:
  db: {image: redis}
  a: &a {build: ., depends_on: {task: {condition: service_completed_successfully}}}
  b: *a
  task: {command: migrate, environment: [MODE=up], depends_on: [db], )";
  const Imported same(start + "build: .}");
  CHECK(same.render("a").pre_deploy == Words{"env", "MODE=up", "migrate"});
  CHECK(same.render("b").pre_deploy.empty());
  same.has("a", "connect: {db: {service: db, wait_if_stopped: false, aliases: [p-db-1]}}");
  same.has("b", "depends_on: [a]");
  const Imported other(start + "image: other}");
  other.has("task", "@deploy");
  other.has("b", "depends_on: [task]");
  CHECK(other.render("task").argv == Words{"migrate"});
  Imported(start + "build: .}", {{"Dockerfile", "FROM x\nENTRYPOINT [\"app\"]"}})
      .has("task", "@deploy");
  CHECK(Imported(start + "image: other, privileged: true}").result().refused.size() == 3);
}

TEST_CASE("compose: tasks that wait for each other keep their order") {
  const std::string start = R"(services:
  z: {image: a, command: first}
  y: {image: a, command: second, depends_on: {z: {condition: service_completed_successfully}}}
  web: {depends_on: {y: {condition: service_completed_successfully}}, image: )";
  const Words hook = Imported(start + "a}").render("web").pre_deploy;
  CHECK(Words(hook.end() - 2, hook.end()) == Words{"first", "second"});
  Imported(start + "b}").has("y", "depends_on: [z]");
}

TEST_CASE("compose: a task that nothing waits for is told from a worker") {
  const Imported project(R"(services:
  buckets: {image: mc, entrypoint: "sh -c 'mc alias set s http://s3:9000; mc mb s/a; exit 0'"}
  db-init: {image: a}
  once: {image: a, command: ./fill, restart: "no"}
  queue: {image: a, command: "sh -c 'app migrate && app consume'"}
  setup: {image: a, restart: always}
  s3: {image: minio})");
  for (const auto& one : project.result().services)
    CHECK_MESSAGE(one.second.is_task == isOneOf(one.first, "buckets db-init once"), one.first);
}

TEST_CASE("compose: a second project gets a prefix, and its containers keep their names") {
  const std::string yaml =
      "services: {db: {image: redis}, web: {image: w, depends_on: [db], command: 'w p_db_1:6379'}}";
  const std::string own = manifestHeading("p", ".");
  const Imported project(yaml, {}, {{"db", manifestHeading("other", ".")}});
  project.has("p-web", "db: {service: p-db, wait_if_stopped: false, aliases: [p-db-1, p_db_1]}");
  project.has("p-db", "aliases: [db, p-db-1]");
  CHECK(project.render("p-web").argv.size() == 2);
  Imported(yaml, {}, {{"db", own}, {"mail", ""}}).has("web", "service: db,");
  Imported(yaml, {}, {{"db", manifestHeading("p", "../other/p")}})
      .has("p2-web", "service: p2-db, wait_if_stopped: false, aliases: [p-db-1");
  Imported(yaml, {}, {{"p-db", own}}).has("p-web", "service: p-db,");
  Imported(yaml, {}, {{"db", own}, {"web", ""}}).has("p-web", "service: db,");
  Imported(yaml, {}, {{"db", ""}, {"p-db", ""}}).has("p-web", "service: p-db-2,");
}

TEST_CASE("compose: a value of an env file is a secret under its own name") {
  const Imported project(
      R"(services:
  test:
    image: a
    env_file: .env
    command: /etc/tracker/start.sh tracker $FLAGS --owner=$OWNER
    environment: [COPY=$OWNER, "$PAIR", APP=tracker])",
      {{".env",
        "OWNER=me:hush\nS3_SECRET=tracker\nA_KEY=same-hush\nB_KEY=same-hush\nWORKERS=1024\nMODE="
        "production\nPIN=4711\n"
        "FLAGS='--hush \"hush two\"'\nPAIR=N=hush\nURL=pg://hush:${A_KEY}@db/hush"}});
  project.hides("hush");
  project.hides("4711");
  for (const char* text : {"WORKERS: 1024", "MODE: production", "APP: tracker"})
    project.has("test", text);
  const Rendered after =
      project.render("test", {{"a_key", "new-a"}, {"s3_secret", "new-s3"}, {"owner", "you:new"}});
  CHECK(after.argv ==
        Words{"/etc/tracker/start.sh", "tracker", "--hush", "hush two", "--owner=you:new"});
  for (const auto& one : Texts{{"A_KEY", "new-a"},
                               {"B_KEY", "same-hush"},
                               {"COPY", "you:new"},
                               {"N", "hush"},
                               {"URL", "pg://hush:new-a@db/hush"}})
    CHECK(after.env.at(one.first) == one.second);
}

TEST_CASE("compose: a password in a config file follows a rotation") {
  const Imported project(
      "services: {a: {image: a, environment: [PW=$DB_PASSWORD], volumes: ['./a:/a', './b:/b', "
      "'./c:/c']}}",
      {{".env", "DB_PASSWORD=hushword"},
       {"a", "x = {{y}}\npassword = hushword\n"},
       {"b", "dir = /hushword/x\ntoken = hush-too\nurl = pg://me:hushword@db/x\n"},
       {"c/app.ini", "password = hushword"}});
  project.hides("hush");
  const Rendered after = project.render("a", {{"db_password", "fresh"}});
  CHECK(after.files.at(0).content == "x = {{y}}\npassword = fresh\n");
  CHECK(after.files.at(1).content ==
        "dir = /hushword/x\ntoken = hush-too\nurl = pg://me:fresh@db/x\n");
  project.reports("has the value of DB_PASSWORD, and does not follow");
}

TEST_CASE("compose: no config file shows a value of an env file") {
  for (const char* line : {"P=${P:-hushhorse}", "sqlplus app/hushhorse@db",
                           "stripe = sk_hush_abcdefXYZ", "x-hush-licence"})
    Imported("services: {a: {image: a, env_file: .env, volumes: ['./a:/a']}}",
             {{".env", "DB_PASSWORD=hushhorse\nSTRIPE=sk_hush_abcdefXYZ\nTERMS=hush-licence"},
              {"a", line}})
        .hides("hush");
}

TEST_CASE("compose: a Dockerfile stands in for an image that is not built yet") {
  const Imported project(
      R"(services:
  db: {build: db, volumes: ["m:/m"]}
  bot: {build: bot, command: python bot.py, restart: "no", volumes: ["m:/m"]}
volumes: {m: {name: media}})",
      {{"db/Dockerfile", "FROM postgres:15\nVOLUME [\"/rows\"]"},
       {"bot/Dockerfile", "FROM x\nHEALTHCHECK --retries=1 CMD curl localhost"}});
  for (const char* text : {"inside: 5432", "rows: /rows", "media: /m"}) project.has("db", text);
  CHECK(project.render("bot").ready_exec == Words{"true"});
}

TEST_CASE("compose: ports are found in the config files of mounts and build contexts") {
  const Imported project(
      R"(services:
  proxy: {build: proxy, volumes: ["./sites:/sites"], environment: [API=8000]}
  django: {image: d}
  api: {image: a})",
      {{"proxy/nginx.conf",
        "upstream django { server django:5000; }\nproxy_pass http://django;\n# django:5001"},
       {"proxy/Dockerfile", "FROM api:22"},
       {"proxy/notes.md", "django:5002"},
       {"sites/default", "proxy_pass http://api:${API};"}});
  project.has("django", "ports: {main: {inside: 5000,");
  project.has("api", "ports: {main: {inside: 8000,");
}

TEST_CASE("compose: nothing multiplies a long value without limit") {
  const std::string value(100'000, 'x');
  for (const char* keys : {"command: $V", "environment: [V]", "env_file: .env", "configs: [c]",
                           "extends: base", "command: [*v, *v, *v, *v]"}) {
    std::string yaml = fmt::format(
        "configs: {{c: {{file: .env}}}}\nservices:\n  base: {{image: a, command: &v {}}}\n", value);
    for (int i = 0; i < 190; ++i) yaml += fmt::format("  s{}: {{image: a, {}}}\n", i, keys);
    Imported(yaml, {{".env", "V=" + value}}).reports(" MiB");
  }
}

}  // namespace
}  // namespace cctl::compose
