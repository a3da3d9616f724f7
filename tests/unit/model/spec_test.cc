#include "model/config/spec.h"

#include <doctest/doctest.h>

#include "inventory_fixture.h"
#include "model/config/rollback_spec.h"
#include "model/render/render.h"

using namespace cctl;

namespace {

Spec specOf(const std::string& more, const std::string& place = "{group: solvers, count: 3}") {
  const Inventory inventory =
      fixture::mustLoad(fixture::kCluster, "service: solver\nplace: " + place +
                                               "\nrun: [bin/solver]\nports: {main: auto}\n" + more);
  const Manifest& manifest = inventory.services.begin()->second;
  return parseSpec(canonicalSpec(inventory, manifest, Version("1"))).value();
}

}  // namespace

TEST_CASE("where instances are and how they are replaced is not what they run") {
  const Spec then = specOf("");
  CHECK(runsTheSame(then, specOf("upgrade: {batch: 2}\n", "{group: solvers, count: 2}")));
  CHECK_FALSE(runsTheSame(then, specOf("env: {A: b}\n")));
}

TEST_CASE("a service as it was goes where it is now") {
  const Spec then = specOf("env: {A: b}\nupgrade: {drain: 9s}\n");
  const Spec now = specOf("", "{group: solvers, count: 2}");
  const Spec placed = placedAsNow(then, now.manifest).value();
  CHECK(placed.manifest.place.count == 2);
  CHECK(placed.manifest.upgrade.drain == Millis(5'000));  // the default, as now
  CHECK(runsTheSame(placed, then));
  CHECK(specDigest(placed) != specDigest(then));
  CHECK(specDigest(placedAsNow(then, then.manifest).value()) == specDigest(then));
}

TEST_CASE("a file that is copied verbatim is part of the spec and is not rendered") {
  const std::string text = "summary: {{ $labels.instance }} is down\n";
  const Inventory inventory = fixture::mustLoad(MemoryFiles(
      {{"inv/cluster.yaml", fixture::kCluster},
       {"inv/services/s.yaml",
        "service: s\nplace: {hosts: [host1]}\nrun: [s]\nconfig: [{file: rules, path: r.yml}]\n"},
       {"inv/templates/rules", text}}));
  const auto spec =
      parseSpec(canonicalSpec(inventory, inventory.services.at(ServiceName("s")), Version("1")));
  REQUIRE(spec);
  Inventory later = inventory;
  later.templates.clear();
  RenderInput input = sampleInput(later, spec->manifest);
  input.templates = &spec->templates;
  const auto rendered = renderInstance(input);
  REQUIRE(rendered);
  CHECK(rendered->files == std::vector<RenderedFile>{{"r.yml", 0644, text}});
}
