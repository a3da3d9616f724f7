#include <nlohmann/json.hpp>

#include "shim/decide/backoff.h"
#include "shim/decide/redaction.h"
#include "shim/os/interpreter.h"
#include "shim/releases/generation_files.h"
#include "shim/supervise/memory_watch.h"
#include "support.h"

namespace cctl::shim {
namespace {

protocol::GenerationSpec minimalGeneration() {
  protocol::GenerationSpec spec;
  spec.service = "web";
  spec.version = "1";
  spec.generation = 1;
  spec.argv = {"bin/web"};
  return spec;
}

TEST_CASE("policy: an unlimited restart policy never gives up") {
  protocol::RestartPolicy unlimited;
  unlimited.limit_count = 1;
  unlimited.unlimited = true;
  Backoff backoff(unlimited, 1);
  for (int i = 0; i < 50; ++i) CHECK(backoff.next(SteadyTime()));
}

TEST_CASE("policy: memory must stay above the threshold for the whole duration") {
  ManualClock clock;
  EventLoop loop(clock);
  uint64_t used = 101;
  std::vector<uint64_t> reported;
  const MemoryWatch watch(
      loop, 100, Millis(60'000), [&] { return used; },
      [&](uint64_t bytes) { reported.push_back(bytes); });
  const auto pass_seconds = [&](int seconds) {
    for (int i = 0; i < seconds; ++i) {
      clock.advance(Millis(1'000));
      loop.turn(Millis(0));
    }
  };
  pass_seconds(55);
  used = 100;
  pass_seconds(5);
  used = 150;
  pass_seconds(55);
  CHECK(reported.empty());
  pass_seconds(200);
  CHECK(reported == std::vector<uint64_t>{150});
}

TEST_CASE("policy: each line of a multi-line secret is hidden") {
  const std::vector<std::string> secrets = {"first line\r\nsecond line\n}"};
  CHECK(redact("got second line }", secrets) == "got (secret) }");
  CHECK(redact(secrets.front(), secrets) == "(secret)");
}

TEST_CASE("policy: a secret that the line limit cuts off is hidden") {
  const std::string token = "0123456789abcdefghijklmnopqrstuvwxyz";
  CHECK(redact("token=" + token.substr(0, 20), {token}) == "token=(secret)");
  CHECK(redact("port 0123", {token}) == "port 0123");
}

TEST_CASE("policy: a missing interpreter or loader is named") {
  const TempDir dir;
  const auto describe_program = [&](const std::string& content) {
    REQUIRE(replaceFile(dir / "program", content, 0755, Sync::kNo));
    return describeMissingInterpreter(dir / "program");
  };
  CHECK(describe_program("#! /no/ruby -w\n") ==
        "its interpreter /no/ruby is not installed on this host");
  CHECK(describe_program("#!/bin/sh\r\n").contains("carriage return"));
  for (const char* fine : {"#!/bin/sh\n", "#!", "", "\177ELF"}) CHECK(describe_program(fine) == "");
  std::string binary = readFile("/bin/true").value();
  CHECK(describe_program(binary) == "");
  binary.replace(binary.find("/ld-"), 4, "/no-");
  CHECK(describe_program(binary).contains("/no-"));
}

TEST_CASE("policy: wrong commands, paths and ports in a spec are rejected") {
  using Spec = protocol::GenerationSpec;
  REQUIRE(checkSpec(minimalGeneration()));
  const std::vector<void (*)(Spec&)> mistakes = {
      [](Spec& spec) { spec.check = protocol::TimedCommand(); },
      [](Spec& spec) { spec.pre_start = protocol::TimedCommand{{"x"}, Millis(0)}; },
      [](Spec& spec) { spec.reload = protocol::TimedCommand{{""}}; },
      [](Spec& spec) { spec.reload_signal = 65; },
      [](Spec& spec) { spec.schedule = protocol::JobSchedule{"@daily", "", Millis(0)}; },
      [](Spec& spec) { spec.workdir = "../elsewhere"; },
      [](Spec& spec) { spec.shared = {"/uploads"}; },
      [](Spec& spec) { spec.shared = {"var", "var/log"}; },
      [](Spec& spec) { spec.no_release = true, spec.workdir = "."; },
      [](Spec& spec) { spec.udp_ports = {"undeclared"}; },
      [](Spec& spec) { spec.ports["dns"] = 53, spec.udp_ports = spec.sockets = {"dns"}; },
      [](Spec& spec) { spec.restart.memory_for = Millis(-1); },
  };
  for (size_t i = 0; i < mistakes.size(); ++i) {
    CAPTURE(i);
    Spec spec = minimalGeneration();
    mistakes[i](spec);
    CHECK_FALSE(checkSpec(spec));
  }
}

}  // namespace
}  // namespace cctl::shim
