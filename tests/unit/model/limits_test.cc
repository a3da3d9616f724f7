#include "model/config/limits.h"

#include <doctest/doctest.h>

#include "model/render/render.h"
#include "unit/model/inventory_fixture.h"

using namespace cctl;
using namespace cctl::fixture;

namespace {

const std::string kHead = "service: s\nplace: {hosts: [host1]}\nrun: [s]\n";

// The problems of a service that has the config files a and b.
std::string problemsOf(const std::string& manifest, const std::string& content = "x",
                       const std::string& cluster = kCluster) {
  const MemoryFiles files({{"inv/cluster.yaml", cluster},
                           {"inv/services/s.yaml", manifest},
                           {"inv/templates/a", content},
                           {"inv/templates/b", content}});
  return textOf(loadInventory(files, "inv").problems);
}

std::string portsOf(int count, const char* value) {
  std::string text = "ports:\n";
  for (int i = 0; i < count; ++i) text += fmt::format("  p{}: {}\n", i, value);
  return text;
}

bool mentions(const std::string& text, std::string_view part) { return text.contains(part); }

}  // namespace

TEST_CASE("a service has at most 16 passed sockets") {
  CHECK(problemsOf(kHead + portsOf(16, "{socket: true}")) == "");
  CHECK(mentions(problemsOf(kHead + portsOf(17, "{socket: true}")), "the limit is 16"));
}

TEST_CASE("the auto ports of one host must fit into the pool") {
  const std::string cluster = std::string(kCluster) + "ports: 21000-21003\n";
  const auto manifest = [](int count) {
    return fmt::format("service: s\nplace: {{group: solvers, count: {}}}\nrun: [s]\n", count) +
           portsOf(2, "auto");
  };
  CHECK(problemsOf(manifest(6), "x", cluster) == "");
  CHECK(mentions(problemsOf(manifest(7), "x", cluster), "need 6 auto ports"));
}

TEST_CASE("the spec must fit into one message, with its escapes") {
  const std::string manifest = kHead + "config: [{file: a, path: a}, {file: b, path: b}]\n";
  CHECK(mentions(problemsOf(manifest, std::string(600'000, '"')), "move large files"));
  CHECK(problemsOf(manifest, std::string(600'000, 'x')) == "");
}

TEST_CASE("config paths that the shim cannot write are refused") {
  std::string deep = "x", lengthy = "x";
  for (int i = 0; i < 64; ++i) deep += "/x";
  for (int i = 0; i < 5; ++i) lengthy += "/" + std::string(200, 'x');
  for (const std::string& path :
       {deep, lengthy, std::string(250, 'x'), std::string("x\\ty"), std::string("b/c")})
    CHECK(mentions(
        problemsOf(kHead + "config: [{file: b, path: b}, {file: a, path: \"" + path + "\"}]\n"),
        "choose another path"));
}

TEST_CASE("10,000 instances are accepted unless their endpoints exceed one message") {
  const std::string head = "service: s\nplace: {group: all, count: 10000}\nrun: [s]\n";
  CHECK(problemsOf(head + portsOf(2, "auto")).empty());
  std::string ports = "ports:\n";
  for (int i = 0; i < 7; ++i) ports += fmt::format("  {}{}: auto\n", std::string(30, 'p'), i);
  CHECK(mentions(problemsOf(head + ports), "may not fit into the registry"));
}

TEST_CASE("an environment variable that execve would refuse is not rendered") {
  const auto renders = [](size_t size) {
    const Inventory inventory = mustLoad(
        kCluster, kHead + "env: {A: '{{vars.v}}'}\nvars: {v: " + std::string(size, 'x') + "}\n");
    return renderInstance(sampleInput(inventory, inventory.services.begin()->second)).has_value();
  };
  CHECK(renders(kMaxArgumentBytes - 2));
  CHECK_FALSE(renders(kMaxArgumentBytes - 1));
}
