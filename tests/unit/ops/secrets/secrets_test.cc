// Reading, rendering and masking secrets, and the record of deploy hooks.
#include <doctest/doctest.h>

#include <csignal>

#include "base/file.h"
#include "base/temp_dir.h"
#include "model/core/output_mask.h"
#include "ops/core/difference.h"
#include "ops/core/render.h"
#include "ops/runs/deploy_hooks.h"
#include "ops/secrets/secret_reader.h"
#include "ops/secrets/secret_values.h"
#include "unit/model/inventory_fixture.h"
#include "unit/ops/memory_registers.h"

namespace cctl::ops {
namespace {

Inventory inventoryWithService(const std::string& lines) {
  return fixture::mustLoad(fixture::kCluster, "service: s\nrun: [bin/s]\n" + lines);
}

protocol::GenerationSpec renderWithToken(const std::string& lines, const std::string& token) {
  const Inventory inventory =
      inventoryWithService("place: {hosts: [host1]}\nsecrets: {token: {env: TOKEN}}\n" + lines);
  HostConnection host;
  host.name = HostName("host1");
  host.root = "/r";
  const EndpointsByService endpoints;
  const RenderContext context{{{"token", token}}, {}};
  const auto spec = renderFirst(host, {&inventory,
                                       &inventory.services.begin()->second,
                                       {ServiceName("s"), 0},
                                       Version("1"),
                                       "",
                                       0,
                                       {},
                                       &endpoints,
                                       "",
                                       &context});
  REQUIRE_MESSAGE(spec, spec.error().message);
  return *spec;
}

}  // namespace

TEST_CASE("secrets: files and commands are relative to the inventory, and lose a single line end") {
  using Kind = SecretSource::Kind;
  const auto directory = TempDir::create("secrets");
  REQUIRE(directory);
  const auto read = [&](const SecretSource& source) {
    return readSecret("key", source, directory->path(), nullptr);
  };
  REQUIRE(replaceFile(directory->path() + "/line", "hunter2\n"));
  REQUIRE(replaceFile(directory->path() + "/lines", "one\ntwo\n"));
  CHECK(*read({Kind::kFile, "line"}) == "hunter2");
  CHECK(*read({Kind::kFile, "lines"}) == "one\ntwo\n");
  CHECK(*read({Kind::kCommand, "", {"cat", "line"}}) == "hunter2");

  const std::vector<SecretSource> unusable = {{Kind::kEnv, "CLUSTERCTL_TEST_NEVER_SET"},
                                              {Kind::kFile, "absent"},
                                              {Kind::kCommand, "", {"cat", "line", "absent"}},
                                              {Kind::kCommand, "", {"true"}},
                                              {Kind::kCommand, "", {"echo", "abc"}},
                                              {Kind::kCommand, "", {"printf", "binary\\377"}}};
  for (const SecretSource& source : unusable) {
    const auto value = read(source);
    REQUIRE_FALSE(value);
    CHECK(value.error().code == Code::kBadInput);
    CHECK(value.error().message.contains("secret key from " + source.text()));
    CHECK(!value.error().message.contains("hunter2"));
  }
}

TEST_CASE("secrets: a changed value is a difference that shows neither value") {
  const std::string lines = "env: {T: '{{secret.token}}'}\ncheck: [bin/c, '{{secret.token}}']\n";
  const auto before = renderWithToken(lines, "first-value");
  const auto after = renderWithToken(lines, "second-value");
  CHECK(before.private_files);
  CHECK(differenceOf(before, before).empty());
  CHECK(differenceOf(before, after).reasons.at(0) == "secret token changed");
  CHECK(differenceOf(before, after).takes == Takes::kNewProcess);
  CHECK(!diffOf(before, after).contains("-value"));
  CHECK(!protocol::encodeReply(withoutSecrets(after)).contains("-value"));
}

TEST_CASE("secrets: a generation does not hold one that only a deploy hook uses") {
  const auto spec =
      renderWithToken("hooks: {pre_deploy: [bin/m, '{{secret.token}}']}\n", "first-value");
  CHECK(!protocol::encodeReply(spec).contains("first-value"));
}

TEST_CASE("secrets: a failover service's are kept on every host that may take it over") {
  const auto keepers = [](const std::string& lines, const std::set<HostName>& masters) {
    Inventory inventory = inventoryWithService("place: {group: all, count: 1}\n" + lines);
    inventory.serve.hosts = {HostName("host1")};
    SecretAccess access;
    access.masters = masters;
    const auto& [service, manifest] = *inventory.services.begin();
    return secretKeepers(inventory, access, manifest, {{{service, 0}, HostName("host2")}});
  };
  CHECK(keepers("", {}) == std::set{HostName("host1"), HostName("host2")});
  CHECK(keepers("", {HostName("host3")}).contains(HostName("host3")));
  CHECK(keepers("failover: {after: 10s}\n", {}).contains(HostName("host3")));
}

TEST_CASE("secrets: output is masked wherever a stream is split") {
  const std::string key = "-----BEGIN-----\nAAAABBBBCCCC\n";
  const std::string text = "a hunter2 hunt pa\\\"ss\nO AAAABBBBCCCC\nhunter";
  for (size_t split = 0; split <= text.size(); ++split) {
    OutputMask mask({"hunter2", "pa\"ss", key});
    std::string shown = mask.feed(text.substr(0, split));
    shown += mask.feed(text.substr(split));
    shown += mask.finish();
    CHECK(shown == "a (secret) hunt (secret)\nO (secret)\nhunter");
    CHECK(mask.hasMasked());
  }
}

TEST_CASE("rendering: the process settings of a manifest reach the shim") {
  const auto spec = renderWithToken(
      "workdir: release\nshared: [uploads]\nstateful: true\ncapabilities: [net_bind_service]\n"
      "ports: {dns: {port: 53, protocol: udp}}\nstop: {target: main}\nreload: {signal: USR2}\n"
      "restart: {limit: none, memory: {above: 1G, for: 1m}}\n"
      "hooks: {pre_start: {run: [bin/p, '{{port.dns}}'], timeout: 5s}}\n",
      "unused");
  CHECK(spec.workdir.ends_with("/generations/1/release"));
  CHECK(spec.shared == std::vector<std::string>{"uploads"});
  CHECK(spec.stateful);
  CHECK(spec.capabilities == std::vector<std::string>{"net_bind_service"});
  CHECK(spec.udp_ports == std::vector<std::string>{"dns"});
  CHECK(spec.stop_main_only);
  CHECK(spec.reload_signal == SIGUSR2);
  CHECK(spec.restart.unlimited);
  CHECK(spec.restart.memory_above == uint64_t{1} << 30);
  CHECK(spec.restart.memory_for == Millis(60'000));
  CHECK(spec.pre_start == protocol::TimedCommand{{"bin/p", "53"}, Millis(5'000)});
}

TEST_CASE("hooks: each is due once per new version, and again only after a failure") {
  using Due = std::vector<DeployHook>;
  const ServiceHooks hooks{HookCommand{}, HookCommand{}, std::nullopt, std::nullopt};
  Desired desired;
  desired.version = "2";
  desired.good = {{"2", "b", {}}, {"1", "a", {}}};
  HookRecord record;
  CHECK(dueHooks(hooks, desired, record, "1").empty());
  CHECK(dueHooks(hooks, desired, record, "2").empty());
  CHECK(dueHooks(hooks, desired, record, "3") ==
        Due{DeployHook::kPreDeploy, DeployHook::kPostDeploy});

  const auto finish = [&](DeployHook hook, bool succeeded) {
    record.running = HookRun{hook, "3", HostName("host1"), "id"};
    record.finish(succeeded);
    return dueHooks(hooks, desired, record, "3");
  };
  CHECK(finish(DeployHook::kPreDeploy, false).size() == 2);
  CHECK(finish(DeployHook::kPreDeploy, true) == Due{DeployHook::kPostDeploy});
  desired.version = record.post_due = "3";
  CHECK(finish(DeployHook::kPostDeploy, false) == Due{DeployHook::kPostDeploy});
  CHECK(finish(DeployHook::kPostDeploy, true).empty());
}

TEST_CASE("hooks: the register is updated, and refuses a newer format") {
  test::MemoryRegisters registers;
  const ServiceName service("s");
  REQUIRE(registers.write(
      "hooks/s", 0, {R"({"format":1,"running":null,"prepared":["1"],"post_due":"","later":7})"}));
  REQUIRE(updateHookRecord(registers, service, [](HookRecord& record) {
    record.running = HookRun{DeployHook::kPostDeploy, "2", HostName("host1"), "id"};
  }));
  const auto record = readHookRecord(registers, service);
  REQUIRE(record);
  CHECK(record->isPrepared("1"));
  CHECK(record->running->hook == DeployHook::kPostDeploy);
  const auto stored = registers.read("hooks/s");
  REQUIRE(registers.write("hooks/s", stored->revision, {R"({"format":2})"}));
  CHECK(readHookRecord(registers, service).error().code == Code::kRefused);
}

}  // namespace cctl::ops
