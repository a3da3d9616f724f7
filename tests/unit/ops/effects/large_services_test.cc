// Services with thousands of instances: their registers, and their patches to hosts.
#include <doctest/doctest.h>

#include <nlohmann/json.hpp>
#include <random>

#include "model/config/limits.h"
#include "ops/effects/encoded_endpoints.h"
#include "ops/state/packed_value.h"
#include "ops/state/records.h"
#include "registry/write_limits.h"
#include "unit/model/inventory_fixture.h"
#include "unit/ops/memory_registers.h"

namespace cctl::ops::large_services {
namespace {

ServiceName solver() { return ServiceName("solver"); }

// Host names, addresses and ports that compress as badly as they can.
std::vector<Endpoint> randomEndpoints(int count, size_t name_length) {
  constexpr std::string_view kLetters = "abcdefghijklmnopqrstuvwxyz0123456789";
  std::mt19937 random(static_cast<unsigned>(count));
  const auto below = [&](unsigned limit) { return static_cast<uint16_t>(random() % limit); };
  const auto port = [&] { return static_cast<uint16_t>(10'000 + below(50'000)); };
  std::vector<Endpoint> all;
  for (int i = 0; i < count; ++i) {
    std::string name = "h";
    while (name.size() < name_length) name += kLetters[below(kLetters.size())];
    all.push_back({{solver(), i},
                   HostName(name),
                   fmt::format("10.1{:02}.1{:02}.1{:02}", below(100), below(100), below(100)),
                   {{"main", port()}, {"admin", port()}},
                   Version(below(2) == 0 ? "1.20.0" : "1.21.0"),
                   static_cast<EndpointState>(below(3))});
  }
  return all;
}

JsonText storedValue(test::MemoryRegisters& registers, const std::string& key) {
  return registers.read(key).value().value;
}

void publish(test::MemoryRegisters& registers, const std::vector<Endpoint>& endpoints) {
  REQUIRE(updateEndpoints(registers, solver(), [&](auto& all) { all = endpoints; }));
}

TEST_CASE("the registry holds the endpoints and the placement of 10,000 instances") {
  test::MemoryRegisters registers;
  ServiceEndpoints endpoints{1, randomEndpoints(10'000, 30)};
  publish(registers, endpoints.endpoints);
  CHECK(registry::checkWrite("k", storedValue(registers, "endpoints/solver")));
  CHECK(readEndpoints(registers, solver()).value() == endpoints);

  endpoints.endpoints.pop_back();
  CHECK(replaceEndpoints(registers, solver(), endpoints).value());
  CHECK(registry::checkWrite("k", storedValue(registers, "endpoints/solver")));
  CHECK(readEndpoints(registers, solver()).value().endpoints == endpoints.endpoints);

  std::map<int, std::string> placement;
  for (const Endpoint& one : endpoints.endpoints) placement[one.instance.index] = one.host.str();
  REQUIRE(updateDesired(registers, solver(), [&](Desired& all) { all.placement = placement; }));
  CHECK(Json::parse(storedValue(registers, "desired/solver").text).at("format") == 2);
  CHECK(readDesired(registers, solver()).value().placement == placement);
}

TEST_CASE("a service that shrinks is stored as a plain list again") {
  test::MemoryRegisters registers;
  publish(registers, randomEndpoints(2'500, 8));
  CHECK(Json::parse(storedValue(registers, "endpoints/solver").text).is_object());
  publish(registers, randomEndpoints(1'500, 8));
  CHECK(Json::parse(storedValue(registers, "endpoints/solver").text).size() == 1'500);
}

TEST_CASE("a damaged compressed value is reported and not overwritten") {
  const std::string whole = packValue({'"' + std::string(kLargestPlainValue, 'x') + '"'})->text;
  const std::string head = R"({"format":2,"zstd":")";
  for (const std::string& text : {head + "!\"}", head + "AAAA\"}", head + "\"}", head + "}",
                                  whole.substr(0, whole.size() - 6) + "\"}"}) {
    test::MemoryRegisters registers;
    REQUIRE(registers.write("endpoints/solver", 0, {text}));
    CHECK(updateEndpoints(registers, solver(), [](auto&) {}).error().code == Code::kCorrupt);
    CHECK(storedValue(registers, "endpoints/solver").text == text);
  }
}

TEST_CASE("as many instances as the inventory check accepts fit into a register") {
  const std::string name(63, 'h');
  Inventory inventory =
      fixture::mustLoad("cluster: demo\nhosts: {" + name + ": {address: 10.100.100.100}}\n",
                        "service: solver\nplace: {group: all, count: 1}\nrun: [s]\nports: {main: "
                        "auto, admin: auto}\n");
  Manifest& manifest = inventory.services.at(solver());
  int count = 10'100;
  do {
    manifest.place.count = count -= 100;
  } while (checkEndpointSize(inventory, manifest, Version("1.20.0"), ""));
  CHECK(count < 10'000);
  test::MemoryRegisters registers;
  publish(registers, randomEndpoints(count + 100, name.size()));
  CHECK(registry::checkWrite("k", storedValue(registers, "endpoints/solver")));
}

TEST_CASE("a patch turns any list of endpoints into any other") {
  const std::vector<Endpoint> pool = randomEndpoints(6, 5);
  const auto subset = [&](unsigned bits, uint64_t revision) {
    ServiceEndpoints list{revision, {}};
    for (size_t i = 0; i < pool.size(); ++i)
      if ((bits >> i & 1U) != 0) list.endpoints.push_back(pool[i]);
    if (revision == 2 && list.endpoints.size() > 1) list.endpoints[1].address = "192.0.2.1";
    return EncodedEndpoints(solver(), list);
  };
  for (unsigned from = 0; from < 64; from += 3)
    for (unsigned to = 0; to < 64; ++to) {
      const EncodedEndpoints before = subset(from, 1);
      const EncodedEndpoints after = subset(to, 2);
      const auto patched = protocol::applyPatches(after.patched({after.patchFrom(before)}), 1,
                                                  before.whole().endpoints.text);
      REQUIRE(patched.value_or(protocol::NamedService()).endpoints == after.whole().endpoints);
    }
}

TEST_CASE("a patch is as large as the change, and fits only the list that it was made for") {
  ServiceEndpoints endpoints{1, randomEndpoints(1'000, 8)};
  const EncodedEndpoints before(solver(), endpoints);
  CHECK(Json::parse(before.whole().endpoints.text) == toJson(endpoints).at("endpoints"));
  endpoints.revision = 2;
  endpoints.endpoints[500].ports["main"] = 80;
  endpoints.endpoints.erase(endpoints.endpoints.begin() + 7);
  const EncodedEndpoints after(solver(), endpoints);
  const std::string patch = after.patchFrom(before);
  CHECK(patch.size() < 40);
  CHECK(after.isWorthPatching(patch.size()));

  std::string other = before.whole().endpoints.text;
  other[other.find("1.20.0")] = '3';
  CHECK_FALSE(protocol::applyPatches(after.patched({patch}), 1, other));
  CHECK_FALSE(protocol::applyPatches(after.patched({patch}), 0, ""));
}

TEST_CASE("malformed patches are refused") {
  const auto applies = [](const std::string& patch, const std::string& result) {
    return protocol::applyPatches({"solver", 2, protocol::listChecksum(result), {patch}}, 1, "[1]")
        .has_value();
  };
  CHECK(applies("1 1 2\n", "[2]"));
  for (const char* patch : {"1 1 2", "1 1\n", "x 1 2\n", "-1 1 2\n", "4 0 2\n", "1 3 2]\n",
                            "1 18446744073709551615 2\n"})
    CHECK_FALSE(applies(patch, "[2]"));
  CHECK_FALSE(applies("2 1 \n", "[1"));
}

}  // namespace
}  // namespace cctl::ops::large_services
