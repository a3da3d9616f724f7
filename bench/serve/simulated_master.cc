// simulated_master HOSTS PER_SERVICE [RESERVED]: a real master and its API on simulated hosts with
// 20 instances each, which belong to services with PER_SERVICE instances each. Their limits reserve
// RESERVED percent of the memory; by default, they have none.
// It prints one JSON object when it is ready, and one for each line of standard input:
//   idle SECONDS    the master's share of a core, and its memory
//   lose HOSTS      the times until the registry has withdrawn their instances, and has all
//                   replacements
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <fstream>
#include <iostream>
#include <nlohmann/json.hpp>

#include "base/digest.h"
#include "cli/master_commands.h"
#include "ops/state/api_tokens.h"
#include "ops/state/fenced_registers.h"
#include "serve/api/api_server.h"
#include "serve/master/master.h"
#include "simulated_fleet.h"

namespace cctl::bench {
namespace {

constexpr int kInstancesPerHost = 20;
constexpr Millis kFailoverAfter{10'000};
constexpr Millis kGiveUp{300'000};

double cpuSeconds() {
  rusage usage{};
  ::getrusage(RUSAGE_SELF, &usage);
  return static_cast<double>(usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) +
         static_cast<double>(usage.ru_utime.tv_usec + usage.ru_stime.tv_usec) / 1e6;
}

double residentMegabytes() {
  double size = 0;
  double resident = 0;
  std::ifstream("/proc/self/statm") >> size >> resident;
  return resident * static_cast<double>(::sysconf(_SC_PAGESIZE)) / 1e6;
}

Result<double> secondsUntil(const std::function<bool()>& condition) {
  const ops::Timer timer(ops::systemRuntime(), kGiveUp);
  while (!condition()) {
    if (timer.passed()) return fail(Code::kTimeout, "not done after {}", humanDuration(kGiveUp));
    CCTL_CHECK(ops::systemRuntime().sleep(Millis(50), nullptr));
  }
  return static_cast<double>(timer.elapsed().count()) / 1e3;
}

// Whether every instance has an endpoint for which `holds` is true.
bool isTrueOfAll(SimulatedFleet& fleet, const serve::ClusterModel& model,
                 const std::function<bool(const Endpoint&)>& holds) {
  const auto snapshot = model.snapshot();
  return snapshot->services.size() == fleet.inventory()->services.size() &&
         std::all_of(snapshot->services.begin(), snapshot->services.end(),
                     [&](const auto& service) {
                       const std::vector<Endpoint>& all = service.second->endpoints.endpoints;
                       return all.size() == service.second->desired.placement.size() &&
                              std::all_of(all.begin(), all.end(), holds);
                     });
}

bool isAllServing(SimulatedFleet& fleet, const serve::ClusterModel& model) {
  return isTrueOfAll(fleet, model, [&](const Endpoint& one) {
    return one.state == EndpointState::kReady && fleet.machine(one.host).powered;
  });
}

bool isLossWithdrawn(SimulatedFleet& fleet, const serve::ClusterModel& model) {
  return isTrueOfAll(fleet, model, [&](const Endpoint& one) {
    return one.state != EndpointState::kReady || fleet.machine(one.host).powered;
  });
}

// A new leader asks every host about every service once. Only then is it idle.
bool isAllSurveyed(SimulatedFleet& fleet) {
  const std::vector<HostName>& hosts = fleet.inventory()->host_order;
  return std::all_of(hosts.begin(), hosts.end(),
                     [&](const HostName& host) { return fleet.machine(host).is_surveyed.load(); });
}

Result<Json> measureIdle(int seconds, double memory_of_hosts) {
  const double before = cpuSeconds();
  CCTL_CHECK(ops::systemRuntime().sleep(std::chrono::seconds(seconds), nullptr));
  return Json{{"cpu_percent", (cpuSeconds() - before) * 100 / seconds},
              {"memory_mb", residentMegabytes() - memory_of_hosts}};
}

Result<Json> measureLoss(SimulatedFleet& fleet, serve::Master& master, int count) {
  const std::vector<HostName>& hosts = fleet.inventory()->host_order;
  for (auto host = hosts.end() - count; host != hosts.end(); ++host)
    fleet.machine(*host).powered = false;
  CCTL_TRY(const double withdrawn,
           secondsUntil([&] { return isLossWithdrawn(fleet, master.model()); }));
  CCTL_TRY(const double rest, secondsUntil([&] { return isAllServing(fleet, master.model()); }));
  return Json{{"withdrawn", withdrawn},
              {"seconds", withdrawn + rest},
              {"after", kFailoverAfter.count() / 1'000},
              {"pushed_mb", static_cast<double>(fleet.pushed_bytes) / 1e6}};
}

Result<void> simulate(int hosts, int per_service, int reserved_percent) {
  SimulatedFleet fleet;
  CCTL_CHECK(
      fleet.populate(hosts, kInstancesPerHost, per_service, kFailoverAfter, reserved_percent));
  const std::string token = ops::newApiTokenSecret();
  CCTL_CHECK(ops::addApiToken(
      fleet.registers, {"bench", ops::TokenRole::kRead, sha256Hex(token), {}, "bench"}, false));
  const double memory_of_hosts = residentMegabytes();
  const auto log = [](const std::string& line) { std::cerr << line + "\n"; };
  const auto open = [&](auto&, const auto&) -> Result<std::unique_ptr<registry::Registers>> {
    return std::make_unique<ops::FencedRegisters>(fleet.registers);  // passes every call on
  };
  const auto master = serve::Master::start(fleet.inventory(), fleet, {"simulated", log, open});
  cli::MasterCommands runner(*master, {});
  CCTL_TRY(const auto api, serve::ApiServer::start(*master, runner, {"127.0.0.1:0"}));
  CCTL_TRY(const double seconds, secondsUntil([&] {
             return master->model().master().loaded && isAllSurveyed(fleet) &&
                    isAllServing(fleet, master->model());
           }));
  std::cout << Json{{"url", api->url()}, {"token", token}, {"seconds", seconds}} << std::endl;
  std::string command;
  for (int number = 0; std::cin >> command >> number;) {
    if (number < 1 || (command != "idle" && (command != "lose" || number >= hosts)))
      return fail(Code::kUsage, "expected \"idle SECONDS\" or \"lose HOSTS\"");
    CCTL_TRY(const Json result, command == "idle" ? measureIdle(number, memory_of_hosts)
                                                  : measureLoss(fleet, *master, number));
    std::cout << result << std::endl;
  }
  return {};
}

}  // namespace
}  // namespace cctl::bench

int main(int argc, char** argv) try {
  if (argc != 3 && argc != 4) throw std::invalid_argument("expected HOSTS PER_SERVICE [RESERVED]");
  const auto done = cctl::bench::simulate(std::stoi(argv[1]), std::stoi(argv[2]),
                                          argc == 4 ? std::stoi(argv[3]) : 0);
  if (!done) std::cerr << "simulated_master: " << done.error().message << "\n";
  return done ? 0 : 1;
} catch (const std::exception& error) {
  std::cerr << "simulated_master: " << error.what() << "\n";
  return 1;
}
