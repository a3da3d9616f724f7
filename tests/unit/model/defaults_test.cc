#include "model/config/defaults.h"

#include <doctest/doctest.h>

#include "base/digest.h"
#include "inventory_fixture.h"
#include "model/config/failure_domains.h"
#include "model/config/spec.h"
#include "model/core/output_mask.h"
#include "model/core/private_paths.h"
#include "model/render/unsafe_secrets.h"

namespace cctl {
namespace {

using namespace std::chrono_literals;

Inventory inventoryWithWeb(const std::string& keys, const std::string& text = "",
                           const std::string& path = "web.conf") {
  return fixture::mustLoad(MemoryFiles(
      {{"inv/cluster.yaml", "cluster: c\nhosts: {host1: {}}\nsecrets: {key: {env: KEY}}\n"},
       {"inv/services/web.yaml",
        fmt::format("service: web\nplace: {{hosts: [host1]}}\nports: {{main: auto}}\n"
                    "config: [{{template: t, path: {}}}]\n{}\n{}",
                    path, keys.starts_with("run:") ? "" : "run: [web]", keys)},
       {"inv/templates/t", text},
       {"inv/services/db.yaml",
        "{service: db, place: {hosts: [host1]}, run: [db], ports: {a: auto}}"}}));
}

Manifest webWith(const std::string& keys, const std::string& text = "") {
  return inventoryWithWeb(keys, text).services.at(ServiceName("web"));
}

TEST_CASE("defaults: omitted keys are safe, and written ones hold") {
  const Manifest plain = webWith("");
  CHECK(plain.user == "auto");
  CHECK(plain.logs.mode == 0640);
  CHECK(plain.health.awaits_listener);
  CHECK(plain.health.start_timeout == 5min);
  CHECK(plain.restart.retries_slowly);
  CHECK_FALSE(webWith("health: {ready: off}").health.awaits_listener);
  CHECK_FALSE(webWith("restart: {limit: 10 in 1m}").restart.retries_slowly);
  CHECK(webWith("health: {ready: {tcp: main}}").health.ready_interval == 5s);
  CHECK(webWith("health: {ready: {exec: [/bin/true]}}").health.ready_interval == 30s);
  CHECK_FALSE(webWith("health: {ready: {tcp: main, interval: off}}").health.ready_interval);
  CHECK(webWith("stateful: true").stop.saving_grace == 5min);
  CHECK(webWith("stateful: true\nstop: {grace: 10s}").stop.saving_grace == 0s);
}

TEST_CASE("defaults: one key of a liveness check leaves the others as they are") {
  const Liveness live = webWith("health: {live: {tcp: main, failures: 10}}").health.live.value();
  CHECK(live.interval == 5s);
  CHECK_FALSE(live.timeout);
  CHECK(webWith("health: {live: {tcp: main, interval: 2s}}").health.live.value().failures == 6);
}

TEST_CASE("defaults: a client that lists endpoints follows them") {
  const std::string list = "{{#services.db}}{{address}}{{/services.db}}";
  const auto reaction = [](const std::string& keys, const std::string& text) {
    const auto actions = webWith("depends_on: [db]\n" + keys, text).default_on_change;
    return actions.empty() ? std::nullopt : std::optional(actions.begin()->second);
  };
  CHECK(reaction("", list) == OnChange::kRestart);
  CHECK(reaction("reload: {signal: HUP}", list) == OnChange::kReload);
  CHECK(reaction("stateful: true", list) == OnChange::kNone);
  CHECK_FALSE(reaction("", "no list"));
  CHECK_FALSE(reaction("on_change: {db: none}", list));
}

TEST_CASE("defaults: a spec of 0.11.0 keeps its own") {
  const Inventory inventory = inventoryWithWeb("health: {live: {tcp: main, failures: 10}}");
  const Manifest& today = inventory.services.at(ServiceName("web"));
  std::string text = canonicalSpec(inventory, today, Version("1"));
  const std::string mark = R"("defaults":4,)";
  text.erase(text.find(mark), mark.size());
  const Spec old = parseSpec(text).value();
  CHECK(old.manifest.user.empty());
  CHECK_FALSE(old.manifest.logs.mode);
  CHECK_FALSE(old.manifest.health.awaits_listener);
  CHECK(old.manifest.health.live.value().interval == 1s);
  CHECK(specDigest(old) == sha256Hex(text));
  CHECK(isSpecOf(inventory, today, Version("1"), specDigest(old)));
}

TEST_CASE("defaults: only a spec of 0.13.0 lets a service without `stateful` save") {
  CHECK(webWith("").stop.saving_grace == 5min);
  CHECK(webWith("stateful: false").stop.saving_grace == 0s);
  const Inventory inventory = inventoryWithWeb("");
  const Manifest& today = inventory.services.at(ServiceName("web"));
  std::string text = canonicalSpec(inventory, today, Version("1"));
  text.replace(text.find(R"("defaults":4)"), 12, R"("defaults":2)");
  const auto old = specWithOldDefaults(inventory, today, Version("1"), sha256Hex(text));
  REQUIRE(old);
  CHECK(old->manifest.stop.saving_grace == 0s);
  CHECK(old->manifest.has_default_user);
}

TEST_CASE("defaults: only an account of its own, or `mounts`, brings the sandbox") {
  CHECK(sandboxOf(webWith("")) == Sandbox::kBasic);
  CHECK(sandboxOf(withoutSandboxDefaults(webWith(""))) == Sandbox::kOff);
  CHECK(sandboxOf(webWith("user: www-data")) == Sandbox::kOff);
  CHECK(sandboxOf(webWith("user: www-data\nmounts: [{host: /tmp/a}]")) == Sandbox::kBasic);
  CHECK(sandboxOf(withoutSandboxDefaults(webWith("sandbox: strict"))) == Sandbox::kStrict);
  CHECK(hasOwnHome(webWith("sandbox: off")));
}

TEST_CASE("defaults: a sandbox that cannot work is refused") {
  for (const auto& [keys, problem] : std::map<std::string, std::string>{
           {"sandbox: tight", "strict"},
           {"sandbox: strict\nuser: root", "root could leave"},
           {"sandbox: off\nmounts: [{host: /srv}]", "cannot be combined"},
           {"mounts: [{host: /srv, create: true}]", "only to a service with `image`"},
           {"sandbox: basic\nimage: true", "the container is its sandbox"}})
    CHECK_MESSAGE(fixture::manifestProblems(fixture::kManifest + keys).contains(problem), keys);
}

TEST_CASE("defaults: a secret in arguments needs the filter raw") {
  const auto count_in = [](const char* keys) {
    return findSecretsInArguments(webWith(keys)).size();
  };
  CHECK(count_in(R"(run: [web, "{{secret.key | urlencode}}"])") == 1);
  CHECK(count_in(R"(run: [web, "{{secret.key | raw}}"])") == 0);
  CHECK(count_in(R"(run: [web, "{{secret.key | json | raw}}"])") == 0);
  CHECK(count_in(R"(health: {ready: {exec: [check, "{{secret.key}}"]}})") == 1);
  CHECK(count_in(
            R"(hooks: {pre_deploy: [a, "{{secret.key}}"], pre_stop: [b, "{{secret.key}}"]})") == 2);
}

TEST_CASE("defaults: a value that would break a config file is found") {
  const auto filter_for = [](const std::string& text, const std::string& value,
                             const std::string& path = "web.conf") {
    const Inventory inventory = inventoryWithWeb("", text, path);
    const auto broken = findBrokenTags(inventory.services.at(ServiceName("web")),
                                       inventory.templates, {{"key", value}});
    return broken.empty() ? "" : broken.front().filter;
  };
  CHECK(filter_for("a 1\npass \"{{secret.key}}\"", "a\\b") == "json");
  CHECK(filter_for("<p>{{secret.key}}</p>", "a&b", "web.xml") == "xml");
  CHECK(filter_for("pass \"{{secret.key}}\"", "a&b").empty());
  CHECK(filter_for("\"pass\" {{secret.key}} \"x\"", "a\"b").empty());
  CHECK(filter_for("pass \"{{secret.key | raw}}\"", "a\"b").empty());
  CHECK(filter_for("pass \"{{secret.key | json}}\"", "a\"b").empty());
}

TEST_CASE("defaults: a new registry spreads over racks") {
  const Inventory inventory = fixture::mustLoad(MemoryFiles(
      {{"inv/cluster.yaml",
        "cluster: c\nhosts:\n  h[1-2]: {labels: {rack: a}}\n  h[3-4]: {labels: {rack: b}}\n"
        "  h5: {labels: {rack: c}}\n"},
       {"inv/services/db.yaml", "{service: db, place: {hosts: [h1]}, run: [db]}"}}));
  CHECK(fmt::format("{}", fmt::join(inventory.registry_hosts, " ")) == "h1 h3 h5");
  CHECK(inventory.serve.hosts == inventory.registry_hosts);
  CHECK(findDomainOfQuorum(inventory, inventory.registry_hosts).empty());
  CHECK(findDomainOfQuorum(inventory, {HostName("h1"), HostName("h2"), HostName("h3")}) ==
        "rack a");
}

TEST_CASE("defaults: a text is cut before a secret, and never inside it") {
  const OutputMask mask({"Kq7-vT93xw"});
  CHECK(mask.safeCutOf("password=Kq7") == 9);
  CHECK(mask.safeCutOf("password=abc") == 12);
}

TEST_CASE("defaults: private paths of a release") {
  const std::vector<std::string> marked = {"conf/key.pem", "keys"};
  for (const char* path : {"conf/key.pem", "keys/a/b", ".env", "a/.env.production", "a/.git/HEAD"})
    CHECK_MESSAGE(isPrivatePath(marked, path), path);
  for (const char* path : {"conf/other", "keysmith", ".env.example", ".gitignore"})
    CHECK_FALSE_MESSAGE(isPrivatePath(marked, path), path);
}

}  // namespace
}  // namespace cctl
