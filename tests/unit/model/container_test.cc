// The manifest keys for images.
#include <doctest/doctest.h>

#include "marked_problem.h"
#include "model/core/image_config.h"
#include "model/render/render.h"

namespace cctl::container_test {
namespace {

using Words = std::vector<std::string>;

constexpr char kStart[] = "service: s\nplace: {group: solvers}\n";

TEST_CASE("image: a wrong key is one error at its place") {
  const std::vector<std::pair<const char*, const char*>> cases{
      {"image: ^postgres:17", "the tag is the version"},
      {"image: ^false", "neither true nor a repository"},
      {"run: [/x]\nnetwork: ^host", "only to a service with `image`"},
      {"run: [/x]\nports: {main: {inside: ^80}}", "only to a service with `image`"},
      {"image: true\nports: {main: ^auto}", "{inside: 80}"},
      {"image: true\nports: {main: ^{socket: true}}", "cannot be passed a socket"},
      {"image: true\nshm_size: 1G\ntmpfs: [^/dev/shm]", "mounted twice"},
      {"image: true\nhostname: ^a b", "not a host name"},
      {"image: true\nmounts: [^{host: /a, inside: /a, create: true}]", "name one host"},
      {"image: true\nports: {main: 80}\nconnect: {a: {service: s, ordered: false}, b: {service: s, "
       "ordered: false, instance: 0, aliases: [^a]}}",
       "leads elsewhere"},
      {"image: true\nvolumes: ^{a: /a}", "needs `stateful`"},
      {"image: true\nstateful: true\nvolumes: {a: /a, b: ^/a}", "mounted twice"},
      {"image: true\nstateful: true\nvolumes: {a: ^/a/../b}", "not an absolute path"},
      {"image: true\nmounts: [^{host: /run/docker.sock, inside: /d}]", "no Docker socket"},
      {"image: true\nhealth: {ready: {notify: ^true}}", "cannot be combined"}};
  for (const auto& [keys, expected] : cases)
    fixture::checkMarkedProblem(std::string(fixture::kCluster), std::string(kStart) + keys,
                                expected);
}

TEST_CASE("image: the program sees its inside port") {
  const LoadedInventory loaded = fixture::load(
      std::string(fixture::kCluster),
      std::string(kStart) +
          "image: localhost:5000/web\nrun: [./web, '{{port.main}}']\nports: {main: {inside: 80}}");
  REQUIRE(fixture::textOf(loaded.problems) == "");
  const Manifest& manifest = loaded.inventory->services.at(ServiceName("s"));
  const Rendered rendered = renderInstance(sampleInput(*loaded.inventory, manifest)).value();
  CHECK(rendered.argv == Words{"./web", "80"});
  CHECK(rendered.env.at("PORT") == "80");
  CHECK(manifest.upgrade.order == UpgradeOrder::kStartFirst);
}

TEST_CASE("image: its config combines with the manifest") {
  const ImageConfig image =
      parseImageConfig(R"({"Entrypoint":["e"],"Cmd":["c"],"Env":null,"Volumes":{"/var/db/":{}}})")
          .value();
  CHECK(containerCommand(image, {}, {}) == Words{"e", "c"});
  CHECK(containerCommand(image, {}, {"r"}) == Words{"e", "r"});
  CHECK(containerCommand(image, {.entrypoint = Words{"o"}}, {}) == Words{"o"});
  for (const char* path : {"/var", "/var/db"})
    CHECK(checkImageUse(image, {.volumes = {{"a", path}}}, false));
  for (const char* path : {"/var/d", "/var/db/data"})
    CHECK_FALSE(checkImageUse(image, {.volumes = {{"a", path}}}, false));
  CHECK_FALSE(parseImageConfig(R"({"Cmd":"c"})"));
}

}  // namespace
}  // namespace cctl::container_test
