#include <doctest/doctest.h>

#include "model/config/spec.h"
#include "model/config/spec_difference.h"
#include "model/parse/flatten.h"
#include "model/render/render.h"
#include "model/render/value_uses.h"
#include "unit/model/inventory_fixture.h"

namespace cctl {
namespace {

std::string rpcWith(const std::string& keys, const std::string& argument = "{{vars.cache}}") {
  return "service: rpc\nplace: {group: all, count: 3}\nrun: [rpc, '" + argument + "']\n" + keys;
}

const Manifest& rpcOf(const Inventory& inventory) {
  return inventory.services.at(ServiceName("rpc"));
}

std::string argumentOf(const Inventory& inventory, const Manifest& manifest, const char* host,
                       int index, std::string facts = {}) {
  RenderInput input = sampleInput(inventory, manifest, index);
  input.host = HostName(host);
  input.facts = std::move(facts);
  return renderInstance(input).value().argv.at(1);
}

bool rpcHasProblem(const std::string& manifest, std::string_view text) {
  const std::string problems = fixture::manifestProblems(manifest);
  INFO(problems);
  CHECK_FALSE(problems.empty());
  return problems.contains(text);
}

std::string rpcWarnings(const std::string& manifest) {
  const LoadedInventory loaded = fixture::load(fixture::kCluster, manifest);
  REQUIRE(loaded.ok());
  return fixture::textOf(loaded.warnings);
}

constexpr char kCacheEntries[] =
    "vars: {cache: default}\n"
    "vars_for:\n"
    "  - {instances: 0, vars: {cache: first}}\n"
    "  - {hosts: 'host[2-3]', vars: {cache: big}}\n"
    "  - {instances: [2], vars: {cache: last}}\n";

TEST_CASE("vars_for: later entries win, over the manifest's vars") {
  const Inventory inventory = fixture::mustLoad(fixture::kCluster, rpcWith(kCacheEntries));
  const Manifest& rpc = rpcOf(inventory);
  CHECK(argumentOf(inventory, rpc, "host1", 1) == "default");
  CHECK(argumentOf(inventory, rpc, "host1", 0) == "first");
  CHECK(argumentOf(inventory, rpc, "host2", 0) == "big");
  CHECK(argumentOf(inventory, rpc, "host2", 2) == "last");
}

TEST_CASE("vars_for: the variables that a host keeps serve every instance") {
  const Inventory inventory =
      fixture::mustLoad(std::string(fixture::kCluster) + "vars: {site: a}\n",
                        rpcWith(kCacheEntries, "{{vars.site}} {{vars.cache}}"));
  const Manifest& rpc = rpcOf(inventory);
  const std::vector<VariableSet> sets = usedVariables(inventory, rpc);
  REQUIRE(sets.size() == 1);
  CHECK(argumentOf(inventory, rpc, "host1", 1, sets[0].facts) == "a default");
  CHECK(argumentOf(inventory, rpc, "host1", 2, sets[0].facts) == "a last");
  CHECK(argumentOf(inventory, rpc, "host3", 1, sets[0].facts) == "a big");
}

TEST_CASE("vars_for: False stays false in a stored spec, also where an entry overrides it") {
  const Inventory inventory = fixture::mustLoad(
      fixture::kCluster, rpcWith("vars: {tls: False}\n"
                                 "vars_for: [{instances: 0, vars: {tls: 'False'}},\n"
                                 "           {instances: 1, vars: {tls: FALSE}}]\n",
                                 "x{{#vars.tls}}on{{/vars.tls}}"));
  const Spec spec = parseSpec(canonicalSpec(inventory, rpcOf(inventory), Version("1"))).value();
  CHECK(argumentOf(inventory, spec.manifest, "host1", 0) == "xon");
  CHECK(argumentOf(inventory, spec.manifest, "host1", 1) == "x");
  CHECK(argumentOf(inventory, spec.manifest, "host1", 2) == "x");
}

TEST_CASE("vars_for: mistakes") {
  const auto with = [](const std::string& entries) {
    return rpcWith("vars: {cache: 1G}\nvars_for: " + entries + "\n");
  };
  CHECK(rpcHasProblem(with("{hosts: [host1], vars: {}}"), "expected a list"));
  CHECK(rpcHasProblem(with("[host1]"), "map"));
  CHECK(rpcHasProblem(with("[{vars: {cache: 2G}}]"), "selects no instance"));
  CHECK(rpcHasProblem(with("[{hosts: [], vars: {cache: 2G}}]"), "selects no instance"));
  CHECK(rpcHasProblem(with("[{hosts: [host1]}]"), "vars_for.vars is missing"));
  CHECK(rpcHasProblem(with("[{hosts: host1, instances: 0, vars: {}}]"), "cannot have both"));
  CHECK(rpcHasProblem(with("[{hosts: [solvers], vars: {}}]"), "there is no host \"solvers\""));
  CHECK(rpcHasProblem(with("[{instances: [-1], vars: {}}]"), "vars_for.instances"));
  CHECK(rpcHasProblem(with("[{instance: 0, vars: {}}]"), "instances"));
  CHECK(rpcWarnings(with("[{instances: 3, vars: {cache: 2G}}]")).contains("no rpc/3"));
  CHECK(rpcWarnings(with("[{instances: [2, 3], vars: {cache: 2G}}]")).empty());
  CHECK(rpcWarnings("service: rpc\nplace: {hosts: [host1]}\nrun: [rpc]\n"
                    "vars_for: [{hosts: host2, vars: {a: b}}]\n")
            .contains("does not let rpc run on host2"));
}

TEST_CASE("vars_for: a name that nothing uses is a warning") {
  const std::string keys = "vars: {cache: 1G}\nvars_for: [{instances: 0, vars: {cahce: 8G}}]\n";
  const std::string warnings = rpcWarnings(rpcWith(keys));
  CHECK(warnings.contains("nothing in rpc uses vars.cahce"));
  CHECK(warnings.contains("cache"));
  CHECK(rpcWarnings(rpcWith("vars: {cache: 1G}\nvars_for: [{instances: 0, vars: {cache: 8G}}]\n",
                            "{{#vars}}{{cache}}{{/vars}}"))
            .empty());
}

TEST_CASE("vars_for: a base manifest may name the hosts of another environment") {
  const MemoryFiles files(
      {{"base/services/rpc.yaml",
        rpcWith("vars: {cache: 1G}\nvars_for: [{hosts: [big1, host2], vars: {cache: 8G}}]\n")},
       {"staging/cluster.yaml", std::string(fixture::kCluster) + "extends: ../base\n"}});
  const Inventory staging = fixture::mustLoad(files, "staging");
  CHECK(argumentOf(staging, rpcOf(staging), "host2", 0) == "8G");
}

TEST_CASE("vars_for: every instance needs each variable on every host") {
  CHECK(
      rpcHasProblem(rpcWith("vars_for: [{instances: [0, 1], vars: {cache: 1G}}]\n"), "for rpc/2"));
  CHECK(
      rpcHasProblem(rpcWith("vars_for: [{hosts: 'host[1-3]', vars: {cache: 1G}}]\n"), "on host4"));
  CHECK(rpcWarnings(rpcWith("vars_for: [{instances: [0, 1, 2], vars: {cache: 1G}}]\n")).empty());
  CHECK(rpcWarnings(rpcWith("vars: {tls: false}\nvars_for: [{instances: 2, vars: {tls: no}}]\n",
                            "{{#vars.tls}}on{{/vars.tls}}"))
            .contains("no counts as true"));
}

TEST_CASE("a manifest that hides a host's or a group's value gets a warning") {
  const std::string hides = rpcWith("vars: {zone: west}\n", "{{vars.zone}}");
  CHECK(rpcWarnings(hides).contains("rpc ignores vars.zone of host4"));
  CHECK(rpcWarnings(rpcWith("vars: {zone: east}\n", "{{vars.zone}}")).empty());
  CHECK(rpcWarnings(hides + "vars_for: [{hosts: host4, vars: {zone: east}}]\n").empty());
  const LoadedInventory grouped = fixture::load(
      "cluster: demo\nhosts: {'host[1-3]': {}}\nvars: {zone: all}\n"
      "groups: {big: {hosts: 'host[2-3]', vars: {zone: north}}}\n",
      hides);
  REQUIRE(grouped.warnings.size() == 1);
  CHECK(grouped.warnings[0].message.contains("vars.zone of host[2-3]"));
}

TEST_CASE("vars_for: `secrets` hides its values") {
  const Inventory inventory = fixture::mustLoad(
      fixture::kCluster, rpcWith(std::string(kCacheEntries) + "secrets: [cache]\n")
                             .replace(rpcWith(kCacheEntries).find("big"), 3, "huge"));
  const Manifest& rpc = rpcOf(inventory);
  CHECK(renderInstance(sampleInput(inventory, rpc)).value().secrets ==
        std::vector<std::string>{"first"});
  const std::string shown = writeYaml(sourceWithoutSecrets(inventory, rpc));
  for (const char* value : {"default", "first", "huge", "last"}) CHECK(!shown.contains(value));
  CHECK(rpcHasProblem(rpcWith(std::string(kCacheEntries) + "secrets: [cache]\n"), "too short"));
}

TEST_CASE("vars_for: a job needs a grant only for a variable that the inventory has too") {
  const std::string manifest = rpcWith(
      "vars_for: [{instances: [0, 1, 2], vars: {own: a}}, {instances: 0, vars: {site: b}}]\n",
      "{{vars.own}} {{vars.site}}");
  const Inventory inventory =
      fixture::mustLoad(std::string(fixture::kCluster) + "vars: {site: a}\n", manifest);
  CHECK(valuesUsedBy(inventory, rpcOf(inventory)).names == ValueNames{"vars.site"});
}

TEST_CASE("vars_for: an edit is named by its variable") {
  const auto spec_with = [](const std::string& keys) {
    const Inventory inventory = fixture::mustLoad(fixture::kCluster, rpcWith(keys));
    return parseSpec(canonicalSpec(inventory, rpcOf(inventory), Version("1"))).value();
  };
  CHECK(differingSettings(spec_with("vars: {cache: default}\n"), spec_with(kCacheEntries)) ==
        std::vector<std::string>{"vars_for.cache"});
}

TEST_CASE("the filter xml refuses what XML cannot hold, without showing the value") {
  const Inventory inventory = fixture::mustLoad(
      fixture::kCluster,
      rpcWith("secrets: {key: {env: KEY}}\n", "{{secret.key | xml}}{{secret.key | json}}"));
  RenderInput input = sampleInput(inventory, rpcOf(inventory));
  input.secrets["key"] = "hunter\x1b";
  const auto rendered = renderInstance(input);
  REQUIRE_FALSE(rendered);
  CHECK(rendered.error().message.contains("secret.key has a control character"));
  CHECK(!rendered.error().message.contains("hunter"));
  CHECK(rpcHasProblem(rpcWith("", "{{root | html}}"), "urlencode, urlhost, xml, json and raw"));
}

}  // namespace
}  // namespace cctl
