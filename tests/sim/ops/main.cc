// The simulator of whole operations.
//
//   ops_sim sweep [OPTION...]   every scenario, with every fault at every effect
//   ops_sim serving [OPTION...] the same for the loss of a replica; see serving_sweep.h
//   ops_sim parallel [--sample] services side by side; see parallel_sweep.h
//   ops_sim mutants             checks that the sweep catches each deliberately wrong rule
//   ops_sim shim                a fake shim: one JSON request a line in, its answer as a line out
//
// Options: --seed N, --scenario NAME, --fault NAME, --effect N, --trace (also of rounds that pass),
// --brief (no traces), --every-request (reads count as effects too), --sample (a kill and an
// interrupt at every second effect, and the other faults at every eighth, unless TEST_VARIANTS is
// `all`).
#include <cstdlib>
#include <ctime>
#include <iostream>
#include <nlohmann/json.hpp>

#include "sim/ops/parallel_sweep.h"
#include "sim/ops/round.h"
#include "sim/ops/serving_sweep.h"

namespace cctl::opsim {
namespace {

struct SweepOptions {
  RoundOptions round;
  std::string scenario;
  std::string fault;
  size_t effect = 0;
  bool trace = false;
  bool brief = false;
  bool sample = false;
  bool is_serving = false;
};

struct Totals {
  size_t rounds = 0;
  size_t operations = 0;
  size_t failed = 0;
};

bool isFullRun() {
  const char* variants = std::getenv("TEST_VARIANTS");
  return variants != nullptr && std::string_view(variants) == "all";
}

// Calls `visit` with each round and the options that repeat it, until `visit` returns false.
void eachRound(const std::vector<Scenario>& all, const SweepOptions& options,
               const std::function<bool(const Round&, const std::string&)>& visit) {
  for (const Scenario& scenario : all) {
    if (!options.scenario.empty() && scenario.name != options.scenario) continue;
    const std::string name =
        fmt::format("--seed {}{} --scenario {}", options.round.seed,
                    options.round.every_request ? " --every-request" : "", scenario.name);
    const Round clean = runRound(scenario, nullptr, 0, options.round);
    const bool wants_clean = options.fault.empty() || options.fault == "none";
    if (wants_clean && !visit(clean, name + " --fault none")) return;
    size_t turn = 0;
    for (const Fault& fault : options.is_serving ? servingFaults() : faults()) {
      if (!options.fault.empty() && fault.name != options.fault) continue;
      const size_t sampled_step = fault.name == "kill" || fault.name == "interrupt" ? 2 : 8;
      const size_t step = options.sample ? sampled_step : 1;
      for (size_t at = 1 + turn++ % step; at <= clean.effects; at += step)
        if ((options.effect == 0 || at == options.effect) &&
            !visit(runRound(scenario, &fault, at, options.round),
                   fmt::format("{} --fault {} --effect {}", name, fault.name, at)))
          return;
    }
  }
}

int sweep(const SweepOptions& options) {
  constexpr size_t kMostTraces = 3;
  Totals totals;
  eachRound(options.is_serving ? servingScenarios() : scenarios(), options,
            [&](const Round& round, const std::string& name) {
              ++totals.rounds;
              totals.operations += round.operations;
              const bool failed = !round.violations.empty();
              totals.failed += failed ? 1 : 0;
              if (failed || options.trace)
                std::cout << (failed ? "FAILED: " : "ok: ") << name << "\n";
              for (const std::string& one : round.violations) std::cout << "  ! " << one << "\n";
              if (options.trace || (failed && !options.brief && totals.failed <= kMostTraces))
                std::cout << round.trace;
              return true;
            });
  const double seconds = static_cast<double>(std::clock()) / CLOCKS_PER_SEC;
  std::cout << fmt::format(
      "{} rounds, {} wrong; {} operations in {:.1f} CPU seconds, {:.0f} a second\n", totals.rounds,
      totals.failed, totals.operations, seconds, static_cast<double>(totals.operations) / seconds);
  return totals.rounds > 0 && totals.failed == 0 ? 0 : 1;
}

// A wrong rule, applied to the requests that the real code sends or to the world that it sees.
struct Mutant {
  std::string rule;
  std::string scenario;
  std::string caught_as;  // part of the violation that must be reported
  std::function<bool(Json&)> tamper = {};
  std::function<void(Scenario&)> alter = {};
  bool is_serving = false;
};

std::function<bool(Json&)> dropping(const std::string& op) {
  return [op](const Json& request) { return request["op"] != op; };
}

std::vector<Mutant> mutants() {
  const auto stop_too_early = [](Json& request) {
    if (request["op"] == "reach")
      request = {{"op", "stop"},
                 {"instance", {{"service", "svc"}, {"index", 0}}},
                 {"generation", 0},
                 {"hold", false},
                 {"caller", {{"by", ""}, {"reason", ""}, {"token", 1ULL << 62}}}};
    return true;
  };
  const auto no_token = [](Json& request) {
    if (request["op"] == "stop") request["caller"]["token"] = 0U;
    return true;
  };
  const auto all_at_once = [](Scenario& scenario) {
    scenario.world.editFile("services/svc.yaml", "batch: 1", "batch: 2");
  };
  const auto ignore_guests = [](Scenario& scenario) {
    scenario.world.host(2).ignores_guests = true;
  };
  const auto keep_guests = [](const Json& request) {
    return request["op"] != "stop" || request["instance"]["service"] != "shop-jobs";
  };
  const auto ignore_peers = [](Scenario& scenario) {
    scenario.command = allowingDegraded(scenario.command);
  };
  return {
      {"stop the last replica", "deploy-9100", "0 others worked", {}, ignore_peers, true},
      {"undo the last replica", "undo-9100", "0 others worked", {}, ignore_peers, true},
      {"ignore the minimum", "minimum-restart-auto", "1 others worked", {}, ignore_peers, true},
      {"restore under running guests", "guests-restore", "on a replaced copy", keep_guests,
       ignore_guests},
      {"move away from running guests", "guests-leave", "on a replaced copy", keep_guests,
       ignore_guests},
      {"stop the owner before its guests", "guests-restore", "when its owner stopped", keep_guests},
      {"resume the guests of a replaced version", "guests-restore-version", "the replaced version",
       keep_guests},
      {"stop before withdrawing", "deploy", "while it was published", stop_too_early},
      {"stop without a token", "deploy", "no fencing token", no_token},
      {"take over a lock without fencing", "restart", "after the lock was taken over",
       dropping("fence")},
      {"ignore the batch size", "stop-first", "are down", {}, all_at_once},
      {"leave the old generation running", "deploy", "(running)", dropping("stop")},
      {"do not push endpoints", "migrate", "lacks revision", dropping("names-push")},
  };
}

int catchMutants() {
  int missed = 0;
  const std::vector<Scenario> correct = scenarios();
  const std::vector<Scenario> serving = servingScenarios();
  for (const Mutant& mutant : mutants()) {
    std::vector<Scenario> all = mutant.is_serving ? serving : correct;
    for (Scenario& one : all)
      if (mutant.alter && one.name == mutant.scenario) mutant.alter(one);
    SweepOptions options;
    options.scenario = mutant.scenario;
    options.is_serving = mutant.is_serving;
    options.round.tamper = mutant.tamper;
    std::string caught;
    eachRound(all, options, [&](const Round& round, const std::string& name) {
      for (const std::string& one : round.violations)
        if (one.contains(mutant.caught_as)) caught = fmt::format("{} ({})", one, name);
      return caught.empty();
    });
    std::cout << mutant.rule << ": " << (caught.empty() ? "NOT CAUGHT" : caught) << "\n";
    missed += caught.empty() ? 1 : 0;
  }
  return missed == 0 ? 0 : 1;
}

int serveShim() {
  FakeHost host;
  host.name = "host1";
  for (std::string line; std::getline(std::cin, line);) {
    const Answer answer = host.handle(Json::parse(line), SystemClock().wall(), behaviorByName);
    std::cout << fmt::format(R"({{"items":[{}],"reply":{}}})", fmt::join(answer.items, ","),
                             answer.reply)
              << std::endl;
  }
  return 0;
}

std::optional<SweepOptions> parseOptions(const std::vector<std::string>& words) {
  SweepOptions options;
  options.is_serving = !words.empty() && words.front() == "serving";
  for (size_t i = 1; i < words.size(); ++i) {
    const std::string& word = words[i];
    if (word == "--trace")
      options.trace = true;
    else if (word == "--brief")
      options.brief = true;
    else if (word == "--sample")
      options.sample = !isFullRun();
    else if (word == "--every-request")
      options.round.every_request = true;
    else if (i + 1 == words.size())
      return std::nullopt;
    else if (word == "--seed")
      options.round.seed = std::stoull(words[++i]);
    else if (word == "--effect")
      options.effect = std::stoul(words[++i]);
    else if (word == "--scenario")
      options.scenario = words[++i];
    else if (word == "--fault")
      options.fault = words[++i];
    else
      return std::nullopt;
  }
  return options;
}

int simulate(const std::vector<std::string>& words) {
  const std::string mode = words.empty() ? "" : words.front();
  const std::optional<SweepOptions> options = parseOptions(words);
  if (options && (mode == "sweep" || mode == "serving")) return sweep(*options);
  if (options && mode == "parallel") return sweepParallel(options->sample ? 41 : 1);
  if (options && mode == "mutants") return catchMutants();
  if (options && mode == "shim") return serveShim();
  std::cerr << "usage: see the top of tests/sim/ops/main.cc\n";
  return 64;
}

}  // namespace
}  // namespace cctl::opsim

int main(int argc, char** argv) {
  try {
    return cctl::opsim::simulate({argv + 1, argv + argc});
  } catch (const std::exception& error) {
    std::cerr << "ops_sim: " << error.what() << "\n";
    return 1;
  }
}
