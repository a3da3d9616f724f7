#include "ops/core/render.h"

#include <doctest/doctest.h>

#include "ops/core/difference.h"
#include "unit/model/inventory_fixture.h"

using namespace cctl;

namespace {

// The service s on host1, ready to be rendered.
struct RenderCase {
  RenderCase(const std::string& cluster, const std::string& manifest)
      : inventory(fixture::mustLoad(fixture::kCluster + cluster, "service: s\n" + manifest)) {
    host.name = HostName("host1");
    host.root = "/r";
    input.inventory = &inventory;
    input.manifest = &inventory.services.at(ServiceName("s"));
    input.id = {ServiceName("s"), 0};
    input.version = Version("1");
    input.generation = 4;
    input.endpoints = &endpoints;
  }

  Inventory inventory;
  ops::HostConnection host;
  ops::EndpointsByService endpoints;
  ops::GenerationRequestInput input;
};

protocol::GenerationSpec rendered(const std::string& lines, std::map<std::string, int> ports) {
  RenderCase one("", "place: {hosts: [host1]}\nrun: [bin/s]\n" + lines);
  one.input.ports = std::move(ports);
  const auto spec = ops::renderGeneration(one.host, one.input);
  REQUIRE_MESSAGE(spec, spec.error().message);
  return *spec;
}

}  // namespace

TEST_CASE("liveness, sockets and limits reach the shim as the manifest says") {
  const auto spec = rendered(
      "ports: {main: {socket: true}, admin: auto, old: {socket: true, port: 80}}\n"
      "limits: {memory: 512M, cpu: 0.5}\n"
      "health: {ready: {notify: true}, live: {exec: [bin/c, '{{port.main}}'], interval: 2s, "
      "timeout: 1s, failures: 5}}\n",
      {{"main", 21000}, {"admin", 21001}, {"old", 80}});
  CHECK(spec.sockets == std::vector<std::string>{"main", "old"});
  CHECK(spec.limit_memory == uint64_t{512} << 20);
  CHECK(spec.limit_cpu == 500);
  CHECK(spec.ready.kind == protocol::ProbeKind::kNotify);
  REQUIRE(spec.live);
  CHECK(spec.live->probe.kind == protocol::ProbeKind::kExec);
  CHECK(spec.live->probe.argv == std::vector<std::string>{"bin/c", "21000"});
  CHECK(spec.live->interval == Millis(2000));
  CHECK(spec.live->timeout == Millis(1000));
  CHECK(spec.live->failures == 5);
}

TEST_CASE("what a manifest leaves out stays out of the generation") {
  const auto spec = rendered("ports: {main: auto}\n", {{"main", 21000}});
  CHECK(spec.sockets.empty());
  CHECK_FALSE(spec.live);
  CHECK_FALSE(spec.limit_memory);
  CHECK_FALSE(spec.limit_cpu);
}

TEST_CASE("HTTP probe options and the log mode reach the shim, and count as differences") {
  const auto with = [](const std::string& ready, const std::string& rest = "") {
    return rendered("ports: {a: auto}\nhealth: {ready: {http: 'a:/'" + ready + "}}\n" + rest,
                    {{"a", 21000}});
  };
  const auto spec = with(", timeout: 5s, host: example.com, status: [204]", "logs: {mode: '0600'}");
  CHECK(spec.ready.timeout == Millis(5000));
  CHECK(spec.ready.host == "example.com");
  CHECK(spec.ready.statuses == std::vector<int>{204});
  CHECK(spec.log_mode == 0600);
  for (const char* option : {", timeout: 5s", ", host: a", ", status: 200"})
    CHECK(ops::differenceOf(with(""), with(option)).reasons ==
          std::vector<std::string>{"health checks"});
  CHECK(ops::differenceOf(with(""), with("", "logs: {mode: '0600'}")).reasons ==
        std::vector<std::string>{"log mode"});
}

TEST_CASE("an empty LD_LIBRARY_PATH reaches the shim as an empty value") {
  CHECK(rendered("env: {LD_LIBRARY_PATH: ''}\n", {}).env.at("LD_LIBRARY_PATH").empty());
  CHECK(!rendered("", {}).env.contains("LD_LIBRARY_PATH"));
}

TEST_CASE("a generation that lists unused secrets, as 0.1.0 wrote it, is unchanged") {
  const RenderCase one("vars: {pw: hunter22}\nsecrets: [pw]\n", "place: {group: all}\nrun: [s]\n");
  auto running = *ops::renderGeneration(one.host, one.input);
  CHECK(running.secrets.empty());
  running.secrets = {"hunter22"};
  running.facts = R"({"host":{},"secrets":["pw"],"vars":{"pw":"hunter22"}})";
  CHECK(ops::compareWithToday(one.host, one.input, running)->empty());
}

TEST_CASE("a diff hides a new secret that only the running generation contains") {
  const RenderCase one("vars: {pw: hunter22}\nsecrets: [pw]\n", "place: {group: all}\nrun: [s]\n");
  auto running = *ops::renderGeneration(one.host, one.input);
  running.config = {{"a.conf", "0644", "password = hunter22\n"}};
  const auto difference = ops::compareWithToday(one.host, one.input, running);
  REQUIRE(difference->files.size() == 1);
  CHECK(difference->files[0].before.find("hunter22") == std::string::npos);
}

TEST_CASE("a generation that exceeds one message is bad input") {
  std::string run = "run: [s";
  for (int i = 0; i < 22; ++i) run += ", '{{vars.v}}'";
  const RenderCase one("vars: {v: '" + std::string(100'000, '"') + "'}\n",
                       "place: {group: all}\n" + run + "]\n");
  const auto spec = ops::renderFirst(one.host, one.input);
  REQUIRE(!spec);
  CHECK(spec.error().code == Code::kBadInput);
}

TEST_CASE("endpoints that fit only with a short version are refused while planning") {
  std::string ports = "ports:\n";
  for (int i = 0; i < 4; ++i) ports += fmt::format("  {}{}: auto\n", std::string(31, 'p'), i);
  RenderCase one("ports: 10000-60000\n", ports + "place: {group: all, count: 10000}\nrun: [s]\n");
  CHECK(ops::renderFirst(one.host, one.input));
  one.input.version = Version(std::string(64, 'a'));
  const auto spec = ops::renderFirst(one.host, one.input);
  REQUIRE(!spec);
  CHECK(spec.error().code == Code::kBadInput);
}

TEST_CASE("the empty line that 0.12.0 has left for a section restarts no process") {
  const std::string script = R"("a\n{{#vars.on}}\nb\n{{/vars.on}}\nc")";
  for (const std::string& lines :
       {"run: [bin/s, " + script + "]\n", "run: [bin/s]\nenv: {A: " + script + "}\n",
        "run: [bin/s]\nhooks: {pre_start: [bin/h, " + script + "]}\n"}) {
    CAPTURE(lines);
    RenderCase one("", "place: {hosts: [host1]}\nvars: {on: false}\n" + lines);
    Manifest& manifest = one.inventory.services.at(ServiceName("s"));
    const auto texts = [](const protocol::GenerationSpec& spec) {
      return std::tuple(spec.argv, spec.env, spec.pre_start);
    };
    manifest.defaults = Defaults::kOf0_12;
    protocol::GenerationSpec running = ops::renderGeneration(one.host, one.input).value();
    manifest.defaults = Defaults::kCurrent;
    const protocol::GenerationSpec fresh = ops::renderGeneration(one.host, one.input).value();
    REQUIRE((texts(fresh) != texts(running)));
    CHECK((texts(ops::renderBeside(one.host, one.input, running).value()) == texts(running)));
    running.env["REMOVED"] = "since";
    CHECK((texts(ops::renderBeside(one.host, one.input, running).value()) == texts(fresh)));
  }
}
