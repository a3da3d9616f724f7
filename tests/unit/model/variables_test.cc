#include "model/render/variables.h"

#include <doctest/doctest.h>

#include "model/config/spec.h"
#include "model/render/render.h"
#include "unit/model/inventory_fixture.h"

using namespace cctl;
using namespace cctl::fixture;

namespace {

std::string manifestWith(const std::string& vars, const std::string& text) {
  return "service: s\nplace: {group: all}\nrun: [s, '" + text + "']\nvars: " + vars + "\n";
}

Rendered render(const Inventory& inventory, const Manifest& manifest, std::string facts = {}) {
  RenderInput input = sampleInput(inventory, manifest);
  input.facts = std::move(facts);
  const auto rendered = renderInstance(input);
  REQUIRE(rendered);
  return *rendered;
}

}  // namespace

TEST_CASE("False and FALSE are false in a section, also after a rollback or a reconfiguration") {
  const Inventory inventory = mustLoad(
      kCluster, manifestWith("{list: [False, FALSE, 'False', True, false]}",
                             "{{#vars.list}}{{.}}={{#.}}1{{/.}}{{^.}}0{{/.}} {{/vars.list}}"));
  const Manifest& manifest = inventory.services.at(ServiceName("s"));
  const Rendered first = render(inventory, manifest);
  CHECK(first.argv[1] == "False=0 FALSE=0 False=1 True=1 false=0 ");
  CHECK(render(inventory, manifest, first.facts) == first);
  const auto spec = parseSpec(canonicalSpec(inventory, manifest, Version("1")));
  REQUIRE(spec);
  CHECK(render(inventory, spec->manifest) == first);
  CHECK(specDigest(*spec) == specDigest(inventory, manifest, Version("1")));
}

TEST_CASE("a False that is only printed adds nothing to the spec") {
  const Inventory inventory =
      mustLoad(kCluster, manifestWith("{a: False, b: true}", "{{#vars.b}}{{vars.a}}{{/vars.b}}"));
  CHECK(canonicalSpec(inventory, inventory.services.at(ServiceName("s")), Version("1")) ==
        R"({"defaults":4,"format":1,"manifest":{"place":{"group":"all"},"run":["s",)"
        R"("{{#vars.b}}{{vars.a}}{{/vars.b}}"],"service":"s","vars":{"a":"False","b":true}},)"
        R"("templates":{},"version":"1"})");
}

TEST_CASE("an unquoted no, off or 0 gets a warning only if it decides a section") {
  const LoadedInventory loaded =
      load("cluster: c\nhosts:\n  a: {vars: {tls: true}}\n  b: {vars: {tls: off}}\n",
           manifestWith("{printed: 0, quoted: 'no', db: [{on: true}, {on: No}]}",
                        "{{vars.printed}}{{#vars.quoted}}{{/vars.quoted}}{{^vars.tls}}{{/vars.tls}}"
                        "{{#vars.db}}{{#on}}{{/on}}{{/vars.db}}"));
  CHECK(loaded.ok());
  REQUIRE(loaded.warnings.size() == 2);
  CHECK(loaded.warnings[0].text().starts_with("inv/cluster.yaml:4:19: vars.tls decides"));
  CHECK(loaded.warnings[1].message.starts_with("vars.db.1.on decides"));
}

TEST_CASE("keys that take true or false accept YAML's capitalized spellings") {
  const Inventory inventory =
      mustLoad(kCluster, manifestWith("{}", "x") + "ports: {a: {socket: True, local: FALSE}}\n");
  CHECK(inventory.services.at(ServiceName("s")).ports[0].socket);
}
