// Properties of stored specs, over manifests that together have every key.
#include "model/config/rollback_spec.h"

#include <doctest/doctest.h>

#include <nlohmann/json.hpp>

#include "inventory_fixture.h"
#include "model/reference/json_schema.h"

namespace cctl {
namespace {

constexpr const char* kManifestsWithEveryKey[] = {
    R"(place: {group: solvers, count: 2, spread: rack, apart: [db]}
run: [bin/app, 1.10, "true", ""]
workdir: data
shared: [uploads]
failover: {after: 5s}
hooks: {pre_deploy: {run: [a], timeout: 1m}, post_deploy: {run: [b], timeout: 1m}, pre_start: {run: [c], timeout: 1m},
        pre_stop: {run: [f], timeout: 1m}}
check: {run: [d], timeout: 1m}
reload: {run: [e], timeout: 1m}
tags: [public]
ports: {main: {socket: true, public: true}, admin: {local: true}}
config: [{template: page, path: a, mode: 0640}, {file: page, path: b, reload: false}]
depends_on: [db]
on_change: {db: restart}
connect: {sql: {service: db, port: main, instance: 0, wait: 3s, wait_if_stopped: false, ordered: true,
                local_port: 5432}}
route: {host: [a.test, b.test], path: /shop, port: main, protocol: h2c, sticky: True, timeout: 1m, redirect_from: c.test,
        basic_auth: "{{secret.a}}", unavailable_page: page, tls: {cert: "{{secret.b}}", key: "{{secret.c}}"}}
secrets: {a: {env: A}, b: {file: b}, c: {command: [pass, c]}}
secrets_from: {env: ALL, format: json}
env: {TEXT: "ü \t \" \\ \n # ~", FLAG: "{{#vars.off}}on{{/vars.off}}"}
vars: {off: False, none: null, list: [1, {"null": "null"}]}
vars_for: [{hosts: [host1], vars: {off: FALSE}}, {instances: [0], vars: {none: 1}}]
user: auto
sandbox: strict
capabilities: [net_bind_service]
umask: 027
boot: start
limits: {memory: 1G, cpu: 0.5, nofile: 1024, nproc: 100, core: unlimited, memlock: 1M, stack: 8M, nice: -1, cpus: 0-1,
         oom_score: 1, reserve: 512M}
health:
  start_timeout: 1m
  ready: {http: "main:/", host: a.test, status: 200, timeout: 1s, interval: 5s}
  live: {http: "main:/", host: a.test, status: 200, timeout: 1s, interval: 2s, failures: 2}
restart: {policy: always, backoff: 1s..2s, limit: none, memory: {above: 500M, for: 1m}}
stop: {signal: INT, target: main, grace: 1s}
upgrade: {canary: 1, batch: 50%, order: start-first, observe: 1s, drain: 2s, min_drain: 1s, max_failures: 1, max_unreachable: 1,
          min_serving: 1, errors: {above: 10%, for: 1m}}
logs: {max_size: 1M, keep: 2, mode: 0600}
)",
    R"(place: {hosts: [host1], per_host: 1}
image: true
entrypoint: [/init]
init: false
assets: /public/assets
setuid: true
network: nat
hostname: app
aliases: [app.internal]
read_only: true
tmpfs: [{inside: /tmp, size: 1M}]
shm_size: 1M
stateful: true
volumes: {rows: /data}
mounts: [{host: /srv/app, inside: /srv, read_only: false, create: true}]
ports: {main: {inside: 80, all_addresses: true}, debug: {inside: 81, optional: true}}
route: {host: a.test, port: main}
config: [{file: page, path: b, mount: /etc/b}]
connect: {db: {service: db, aliases: [sql]}}
health: {ready: {exec: [a]}, live: {exec: [a]}}
secrets_from: {file: all.env}
backup: {schedule: {cron: "@hourly", timezone: UTC, timeout: 1h}, keep: 7d, dump: [a, "{{port.debug}}"], load: [b], volume: rows,
         check: never, verify: "@weekly", omit: [rows/cache]}
)",
    "place: {hosts: [host1]}\nimage: true\nnetwork: host\nstateful: false\nvolumes: {cache: /c}\n",
    R"(place: {group: solvers, count: 2, spread: rack}
run: [a]
connect: {near: {service: index, prefer: rack}}
)",
    "run: [a]\ndata_of: db\n",
    R"(place: {hosts: [host1]}
image: true
stateful: true
volumes: {rows: /data}
backup: {database: postgres}
)",
    R"(place: {hosts: [host1]}
release: none
run: [/bin/report]
schedule: {cron: "30 2 * * *", timezone: UTC, timeout: 1h, retries: 2}
failover: false
secrets_from: {command: [sops, -d, all.env]}
)",
    R"(place: {hosts: "host[1-2]"}
run: [bin/app]
ports: {main: 53, dns: {port: 53, protocol: udp}}
reload: {signal: HUP}
health: {ready: {tcp: main}, live: {tcp: main}}
)",
    R"(place: {hosts: [host1]}
run: [a]
ports: {main: auto}
health: {ready: {grpc: main}, live: {grpc: "main:/shop.Orders"}}
)",
    "place: {hosts: [host1]}\nrun: [a]\nstateful: true\nbackup: {live: false, max_stop: 5s}\n",
    R"(place: {group: all}
run: [bin/app]
stateful: true
ports: {api: 8008}
primary: {http: "api:/primary"}
health: {ready: {tcp: api}}
)",
    "place: {group: all}\nrun: [bin/app]\nhealth: {ready: {notify: true}, live: {notify: true}}\n",
};

Inventory inventoryWithApp(const std::string& keys) {
  return fixture::mustLoad(MemoryFiles(
      {{"inv/cluster.yaml",
        std::string(fixture::kCluster) +
            "ingress: {hosts: host4}\nbackups: {repository: /b, env: {RESTIC_PASSWORD: 007}}\n"},
       {"inv/services/db.yaml",
        "service: db\nplace: {hosts: [host1]}\nrun: [db]\nstateful: true\nports: {main: auto}\n"},
       {"inv/services/index.yaml",
        "service: index\nplace: {group: solvers, spread: rack}\nrun: [a]\nports: {main: auto}\n"},
       {"inv/services/app.yaml", "service: app\n" + keys},
       {"inv/templates/page", "Back soon\n"}}));
}

Spec storedSpec(const std::string& keys) {
  const Inventory inventory = inventoryWithApp(keys);
  return parseSpec(
             canonicalSpec(inventory, inventory.services.at(ServiceName("app")), Version("1")))
      .value();
}

// Adds the paths of the schema's keys that `value` has, or all of them if it is null.
void addKeyPaths(const Json& schema, const Node* value, const std::string& path,
                 std::set<std::string>& paths) {
  if (!schema.is_object()) return;
  paths.insert(path);
  for (const Json& choice : schema.value("anyOf", Json::array()))
    addKeyPaths(choice, value, path, paths);
  const Json keys = schema.value("properties", Json::object());
  const Json named = schema.value("additionalProperties", Json());
  if (value == nullptr) {
    addKeyPaths(schema.value("items", Json()), nullptr, path, paths);
    addKeyPaths(named, nullptr, path, paths);
    for (const auto& [key, child] : keys.items())
      addKeyPaths(child, nullptr, path + "." + key, paths);
    return;
  }
  for (const Node& item : value->items())
    addKeyPaths(schema.value("items", Json()), &item, path, paths);
  for (const Node::Member& one : value->members())
    addKeyPaths(keys.value(one.key, named), &one.value,
                keys.contains(one.key) ? path + "." + one.key : path, paths);
}

TEST_CASE("rollback: today's backups go on, unless their commands cannot be rendered") {
  const std::string base = "place: {hosts: [host1]}\nrun: [a]\nstateful: true\n";
  const Spec then = storedSpec(base);
  const auto kept =
      placedAsNow(then, storedSpec(base + "backup: true\n").manifest)->manifest.backup;
  CHECK(kept.value().repository.url.text == "/b");
  const Spec now =
      storedSpec(base + "ports: {sql: auto}\nbackup: {dump: [a, '{{port.sql}}'], load: [b]}\n");
  CHECK_FALSE(placedAsNow(then, now.manifest).value().manifest.backup);
}

TEST_CASE("rollback: a stored spec reads back with its digest, for every key") {
  const Json schema = Json::parse(jsonSchemas()[1].text);
  std::set<std::string> covered{".processes"};  // a spec is that of one process
  for (const std::string keys : kManifestsWithEveryKey) {
    INFO(keys);
    const Inventory inventory = inventoryWithApp(keys);
    const Manifest& manifest = inventory.services.at(ServiceName("app"));
    const Spec spec = storedSpec(keys);
    CHECK(specDigest(spec) == specDigest(inventory, manifest, spec.version));
    CHECK(specDigest(placedAsNow(spec, spec.manifest).value()) == specDigest(spec));
    addKeyPaths(schema, &manifest.source, "", covered);
  }
  std::set<std::string> all;
  addKeyPaths(schema, nullptr, "", all);
  std::erase_if(all,
                [](const std::string& path) { return path.starts_with(".build"); });  // not stored
  for (const std::string& path : all) CHECK_MESSAGE(covered.contains(path), "add ", path, " above");
}

TEST_CASE("rollback: any spec can return after any other") {
  for (const std::string then : kManifestsWithEveryKey)
    for (const std::string now : kManifestsWithEveryKey) {
      const Result<Spec> merged = placedAsNow(storedSpec(then), storedSpec(now).manifest);
      CHECK_MESSAGE(merged, then, now, merged.error().message);
    }
}

TEST_CASE("rollback: a named version keeps the newer host names") {
  const auto routes_after = [](const std::string& now) {
    const std::string keys = "place: {group: all}\nrun: [a]\n";
    const Spec merged = withNewerHostNames(
        storedSpec(keys + "ports: {main: auto}\nroute: {host: a.test}"),
        storedSpec(keys +
                   "ports: {main: auto, new: auto}\nsecrets: {users: {env: U}}\nroute: " + now)
            .manifest);
    std::string text;
    for (const HttpRoute& one : merged.manifest.routes)
      text += fmt::format("{}={}{} ", one.host, one.redirect_to, one.auth_secret);
    return text;
  };
  CHECK(routes_after("{host: [a.test, b.test], port: main}") == "a.test= b.test= ");
  CHECK(routes_after("{host: b.test, port: main, redirect_from: a.test}") == "a.test= b.test= ");
  CHECK(routes_after("{host: a.test, port: main, redirect_from: b.test}") ==
        "a.test= b.test=a.test ");
  CHECK(routes_after("{host: b.test, port: main, basic_auth: '{{secret.users}}'}") ==
        "a.test= b.test=users ");
  CHECK(routes_after("[{host: b.test, port: new}, {host: c.test, port: main}]") ==
        "a.test= c.test= ");
}

TEST_CASE("rollback: each address keeps its password") {
  const auto routes_after = [](const std::string& then, const std::string& now) {
    const std::string keys = "place: {group: all}\nrun: [a]\nports: {main: auto}\nsecrets: ";
    const Spec merged = placedAsNow(storedSpec(keys + "[{old: {env: O}}]\nroute: " + then),
                                    storedSpec(keys + "{new: {env: N}}\nroute: " + now).manifest)
                            .value();
    std::string text;
    for (const HttpRoute& one : merged.manifest.routes) {
      text += fmt::format("{}={} ", one.address(), one.auth_secret);
      CHECK((one.auth_secret.empty() || merged.manifest.secret_sources.contains(one.auth_secret)));
    }
    return text;
  };
  const std::string all = "{host: a.test, basic_auth: '{{secret.new}}'}";
  const std::string admin =
      "[{host: a.test}, {host: a.test, path: /admin, basic_auth: '{{secret.new}}'}]";
  CHECK(routes_after("{host: a.test}", all) == "a.test/=new ");
  CHECK(routes_after("{host: a.test, path: /x}", all) == "a.test/x=new ");
  CHECK(routes_after("{host: a.test, basic_auth: '{{secret.old}}'}", all) == "a.test/=new ");
  CHECK(routes_after("{host: a.test}", admin) == "a.test/= a.test/admin=new ");
  CHECK(routes_after("{host: old.test}", admin) == "old.test/= old.test/admin=new ");
  CHECK(routes_after("{host: a.test, path: /administrators}", admin) == "a.test/administrators= ");
  CHECK(routes_after("{host: a.test}", "[" + all + ", {host: a.test, path: /hook}]") ==
        "a.test/=new a.test/hook= ");
}

}  // namespace
}  // namespace cctl
