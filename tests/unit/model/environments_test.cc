// `extends` and `overrides`.
#include <doctest/doctest.h>

#include "inventory_fixture.h"
#include "model/config/spec.h"
#include "model/parse/flatten.h"
#include "model/parse/merge.h"

namespace cctl::environments_test {
namespace {

using Words = std::vector<std::string>;

constexpr char kWeb[] = R"(service: web
place: {group: all, count: 1}
run: [bin/web]
limits: {memory: 1G, nofile: 1024}
config: [{template: web.conf, path: web.conf}]
)";

// `lines` start at line 4 of prod/cluster.yaml.
MemoryFiles environment(const std::string& lines, const std::string& top = "") {
  return MemoryFiles(
      {{top + "base/cluster.yaml",
        "ssh: {user: deploy, known_hosts: known}\nvars: {a: base, b: base}\nhosts: {old: {}}\n"},
       {top + "base/services/web.yaml", kWeb},
       {top + "base/templates/web.conf", "{{vars.a}}"},
       {top + "base/templates/spare.conf", ""},
       {top + "prod/cluster.yaml",
        "extends: ../base\ncluster: prod\nhosts: {p1: , p2: }\n" + lines}});
}

std::string problemsOf(const MemoryFiles& files) {
  return fixture::textOf(loadInventory(files, "prod").problems);
}

const Manifest& webOf(const Inventory& inventory) {
  return inventory.services.at(ServiceName("web"));
}

Node yaml(const std::string& text) {
  Node node;
  Problems problems;
  if (!parseYaml(text, "file", node, problems))
    throw std::runtime_error(fixture::textOf(problems.sorted()));
  return node;
}

TEST_CASE("environments: a setting that an inherited manifest shadows is a warning") {
  const auto warnings = [](const std::string& lines) {
    return fixture::textOf(
        loadInventory(
            MemoryFiles({{"base/cluster.yaml", "vars: {a: base}\n"},
                         {"base/services/web.yaml",
                          "service: web\nplace: {hosts: [p1]}\nrun: [bin/web]\n"
                          "vars: {a: own}\nsecrets: {key: {env: KEY}}\n"},
                         {"prod/cluster.yaml", "extends: ../base\ncluster: prod\n" + lines}}),
            "prod")
            .warnings);
  };
  const std::string hosts = "hosts: {p1: , p2: {vars: {a: unused}}}\n";
  CHECK(warnings(hosts).empty());
  CHECK(warnings(hosts + "secrets: {key: {env: B}}").contains("`overrides.web.secrets.key`"));
  CHECK(warnings("hosts: {p1: {vars: {a: b}}}").contains("`overrides.web.vars.a`"));
  CHECK(warnings(hosts + "vars: {a: b}\noverrides: {web: {vars: {a: c}}}").empty());
}

TEST_CASE("environments: settings, manifests and templates are inherited") {
  const LoadedInventory loaded =
      loadInventory(environment("vars: {b: prod}\nssh: {identity_file: key}"), "prod");
  REQUIRE(fixture::textOf(loaded.problems) == "");
  CHECK(fixture::textOf(loaded.warnings) == "");
  const Inventory& inventory = *loaded.inventory;
  CHECK(inventory.host_order == std::vector{HostName("p1"), HostName("p2")});
  CHECK(inventory.vars.at("a").text() == "base");
  CHECK(inventory.vars.at("b").text() == "prod");
  CHECK(inventory.ssh.known_hosts == "base/known");
  CHECK(inventory.ssh.identity_file == "prod/key");
  CHECK(inventory.directories == Words{"prod", "base"});
  CHECK(inventory.files == Words{"base/cluster.yaml", "base/services/web.yaml",
                                 "base/templates/spare.conf", "base/templates/web.conf",
                                 "prod/cluster.yaml"});
}

TEST_CASE("environments: a nearer manifest or template replaces the inherited one") {
  MemoryFiles files = environment("");
  files.put("prod/services/other-name.yaml", "service: web\nplace: {hosts: p1}\nrun: [own]");
  files.put("prod/templates/web.conf", "own");
  const Inventory inventory = fixture::mustLoad(files, "prod");
  CHECK(webOf(inventory).run.at(0).text == "own");
  CHECK(!webOf(inventory).limits.memory);
  CHECK(inventory.templates.at("web.conf").text == "own");
}

TEST_CASE("environments: overrides of every level reach the spec") {
  MemoryFiles files = environment("overrides: {web: {place: {count: 2}, limits: {memory: 2G}}}");
  files.put("eu/cluster.yaml", "extends: ../prod/\noverrides: {web: {place: {count: 4}}}");
  const Inventory inventory = fixture::mustLoad(files, "eu");
  const auto spec = parseSpec(canonicalSpec(inventory, webOf(inventory), Version("1")));
  REQUIRE(spec);
  CHECK(spec->manifest.place.count == 4);
  CHECK(spec->manifest.limits.memory == uint64_t{2} << 30);
  CHECK(spec->manifest.limits.nofile == uint64_t{1024});
}

TEST_CASE("environments: merge rules") {
  const char* const manifests[][3] = {
      {"{a: 1, b: 2}", "{a: null, c: null}", "{b: 2}"},
      {"run: [a, b]", "run: [c]", "run: [c]"},
      {"place: {group: g, count: 3, spread: r}", "place: {hosts: h}", "place: {hosts: h}"},
      {"place: {hosts: h, per_host: 2}", "place: {group: g, count: 1}",
       "place: {group: g, count: 1}"},
      {"reload: {run: [a], timeout: 1s}", "reload: {signal: HUP}", "reload: {signal: HUP}"},
      {"health: {live: {http: 'a:/', status: 200, failures: 1}}", "health: {live: {tcp: a}}",
       "health: {live: {tcp: a, failures: 1}}"},
      {"schedule: {cron: a, timezone: z}", "schedule: b", "schedule: {cron: b, timezone: z}"},
      {"hooks: {pre_deploy: [a]}", "hooks: {pre_deploy: {timeout: 1h}}",
       "hooks: {pre_deploy: {run: [a], timeout: 1h}}"},
      {"ports: {a: {socket: true}}", "ports: {a: 80}", "ports: {a: {socket: true, port: 80}}"},
      {"secrets: {a: {env: A}, b: {env: B}}", "secrets: {a: {file: f}}",
       "secrets: {a: {file: f}, b: {env: B}}"},
      {"secrets: [a, b]", "secrets: [b, c]", "secrets: [a, b, c]"},
      {"secrets: [a]", "secrets: {b: {env: B}}", "secrets: [a, {b: {env: B}}]"},
  };
  for (const auto& one : manifests)
    CHECK(mergeManifest(yaml(one[0]), yaml(one[1])).canonical() == yaml(one[2]).canonical());
  CHECK(mergeCluster(yaml("groups: {g: {vars: {a: 1}}}"), yaml("groups: {g: [h]}")) ==
        yaml("groups: {g: {vars: {a: 1}, hosts: [h]}}"));
}

TEST_CASE("environments: an error names the file that has the value") {
  const char* const cases[][2] = {
      {"overrides: {web: {limits: {memory: x}}}", "prod/cluster.yaml:4:36: limits.memory"},
      {"overrides: {web: {limts: {}}}", "prod/cluster.yaml:4:19: unknown key \"limts\""},
      {"overrides: {web: {place: {group: x}}}", "prod/cluster.yaml:4:34: place.group"},
      {"overrides: {wep: {}}", "prod/cluster.yaml:4:13: overrides: there is no service \"wep\""},
      {"overrides: {web: 3}", "prod/cluster.yaml:4:18: overrides.web: a single value where"},
      {"overrides: {web: {service: x}}", "prod/cluster.yaml:4:28: overrides: a service cannot"},
      {"overrides: [web]", "prod/cluster.yaml:4:12: overrides: a list where"},
      {"overides: {}", "prod/cluster.yaml:4:1: unknown key \"overides\"; did you mean"},
      {"vars: {a: null}", "base/templates/web.conf:1:1: "},
  };
  for (const auto& one : cases) {
    const std::string problems = problemsOf(environment(one[0]));
    CHECK_MESSAGE(problems.starts_with(one[1]), problems);
  }

  MemoryFiles files = environment("overrides: {web: {user: www}}");
  files.put("base/services/web.yaml", std::string(kWeb) + "umask: x");
  CHECK(problemsOf(files).starts_with("base/services/web.yaml:6:8: umask"));
  CHECK(loadInventory(files, "prod").usable.value().services.empty());
}

TEST_CASE("environments: a base that cannot be used is the only error") {
  const char* const cases[][2] = {
      {"extends: ../nowhere", "base/cluster.yaml:1:10: extends: nowhere is not a directory with"},
      {"extends: ../prod", "base/cluster.yaml:1:10: extends: prod would extend itself"},
      {"extends: [a]", "base/cluster.yaml:1:10: extends: a list where a single value"},
      {"[a]", "base/cluster.yaml:1:1: the file: a list where"},
  };
  for (const auto& one : cases) {
    MemoryFiles files = environment("overrides: {db: {}}");
    files.put("base/cluster.yaml", one[0]);
    CHECK_MESSAGE(problemsOf(files).starts_with(one[1]), problemsOf(files));
    CHECK(loadInventory(files, "prod").problems.size() == 1);
  }
}

TEST_CASE("environments: the digest covers the base and not its location") {
  MemoryFiles files = environment("");
  const std::string digest = fixture::mustLoad(files, "prod").digest;
  CHECK(fixture::mustLoad(environment("", "/srv/x/"), "/srv/x/prod").digest == digest);
  files.put("base/templates/web.conf", "changed");
  CHECK(fixture::mustLoad(files, "prod").digest != digest);
}

TEST_CASE("environments: a flattened inventory has the same specs") {
  MemoryFiles files = environment(R"(overrides:
  web:
    vars: {a: False, q: 'False', e: '', n: 'null', l: [~, '-', {k: }], m: {}, t: "a\n: #\u00e9"}
)");
  files.put("base/templates/web.conf", "{{#vars.a}}a{{/vars.a}}{{#vars.q}}q{{/vars.q}}");
  const Inventory inventory = fixture::mustLoad(files, "prod");
  MemoryFiles flat;
  for (const auto& [path, content] : flattenInventory(inventory)) flat.put("inv/" + path, content);
  const Inventory copy = fixture::mustLoad(flat);
  CHECK(copy.source == inventory.source);
  CHECK(canonicalSpec(copy, webOf(copy), Version("1")) ==
        canonicalSpec(inventory, webOf(inventory), Version("1")));
}

TEST_CASE("environments: the merged manifest shows where overrides come from") {
  const Inventory inventory =
      fixture::mustLoad(environment("overrides: {web: {place: {count: 2}}}"), "prod");
  CHECK(writeYaml(webOf(inventory).source, true)
            .starts_with("service: web\nplace:\n  group: all\n  count: 2  # prod/cluster.yaml:4\n"
                         "run: [bin/web]\n"));
}

TEST_CASE("environments: the merged manifest hides the values that secrets lists") {
  const Inventory inventory = fixture::mustLoad(environment(R"(secrets: [a]
overrides: {web: {vars: {a: hunter22, c: shown}, env: {KEY: hunter23}, secrets: [KEY]}}
)"),
                                                "prod");
  const Node shown = sourceWithoutSecrets(inventory, webOf(inventory));
  CHECK(*shown.find("vars") == yaml("{a: (secret), c: shown}"));
  CHECK(*shown.find("env") == yaml("{KEY: (secret)}"));
}

}  // namespace
}  // namespace cctl::environments_test
