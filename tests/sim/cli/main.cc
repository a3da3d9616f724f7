// clusterctl_sim HOSTS: a simulated cluster that runs clusterctl command lines.
//
// simulated.py sends one JSON request a line and reads one answer a line. "do" selects
// the request; see Driver::serve(). Before it answers, the driver asks {"launch": ...} for each
// process that a host starts, and the test says what that process does.
#include <fcntl.h>
#include <unistd.h>

#include <cstdio>
#include <iostream>
#include <nlohmann/json.hpp>

#include "base/file.h"
#include "model/parse/disk_files.h"
#include "model/parse/load.h"
#include "sim/cli/scheduler.h"
#include "sim/cluster/sim_master.h"
#include "sim/ops/serving_sweep.h"

namespace cctl::opsim {
namespace {

// The standard streams of this program belong to the jobs, so the test has copies.
class TestLink {
 public:
  TestLink() : in_(::fdopen(::dup(STDIN_FILENO), "r")), out_(::dup(STDOUT_FILENO)) {
    const Fd nothing(::open("/dev/null", O_RDONLY | O_CLOEXEC));
    ::dup2(nothing.get(), STDIN_FILENO);
  }

  void send(const Json& message) { (void)writeAll(out_.get(), dumpJson(message) + "\n"); }

  // Exits when the test has ended, without unwinding the jobs that are still running.
  Json receive() {
    std::string line;
    for (int c = 0; (c = std::fgetc(in_)) != '\n'; line += static_cast<char>(c))
      if (c == EOF) std::exit(0);
    return Json::parse(line);
  }

 private:
  std::FILE* in_;
  Fd out_;
};

Json describe(const protocol::GenerationSpec& spec) {
  Json config = Json::object();
  for (const protocol::ConfigFile& file : spec.config) config[file.path] = file.content;
  return {{"service", spec.service}, {"index", spec.index}, {"version", spec.version},
          {"argv", spec.argv},       {"env", spec.env},     {"ports", spec.ports},
          {"config", config}};
}

// Whether another process on the host has one of the ports. Generations share passed sockets.
bool isPortTaken(const FakeHost& host, const protocol::GenerationSpec& spec) {
  for (const auto& [ref, instance] : host.instances)
    for (const auto& [number, generation] : instance.generations) {
      if (generation.pid == 0) continue;
      const bool shares =
          ref == protocol::InstanceRef{spec.service, spec.index} && !spec.sockets.empty();
      for (const auto& [name, port] : generation.ports)
        for (const auto& [own_name, own_port] : spec.ports)
          if (port == own_port && !shares) return true;
    }
  return false;
}

// The hosts of the processes that a client reaches through the endpoints that its host has.
std::set<std::string> hostsServing(const World& world, const FakeHost& client,
                                   const std::string& service) {
  std::set<std::string> hosts;
  const auto known = client.names.find(service);
  if (known == client.names.end()) return hosts;
  for (const Json& one : Json::parse(known->second.endpoints.text)) {
    const FakeHost& host = world.hosts.at(one.at("host").get<std::string>());
    const auto ports = one.at("ports").get<std::map<std::string, int>>();
    for (const auto& [ref, instance] : host.instances)
      for (const auto& [number, generation] : instance.generations)
        if (one.at("state") == "ready" && host.powered && ref.service == service &&
            generation.ready() && generation.ports == ports)
          hosts.insert(host.name);
  }
  return hosts;
}

// Its sshd still answers, so no keepalive ends the wait.
void hangShim(FakeHost& host) {
  host.frozen = true;
  host.silence_noticed_after = Millis(75'000);
}

const std::map<std::string, bool ops::SafetyRules::*> kRules = {
    {"stops_after_loss", &ops::SafetyRules::stops_after_loss},
    {"keeps_unreachable_published", &ops::SafetyRules::keeps_unreachable_published},
    {"watches_recovery", &ops::SafetyRules::watches_recovery},
    {"refuses_second_rollback", &ops::SafetyRules::refuses_second_rollback},
    {"displaces_repairs", &ops::SafetyRules::displaces_repairs},
    {"gives_up_on_hung_hosts", &ops::SafetyRules::gives_up_on_hung_hosts},
    {"publishes_before_dependents", &ops::SafetyRules::publishes_before_dependents},
    {"passes_unfit_process", &ops::SafetyRules::passes_unfit_process},
    {"ignores_broken_manifests", &ops::SafetyRules::ignores_broken_manifests}};

// The mutant of a rule that pure code applies: no register says that a recovery has passed an
// instance.
void forgetPassedInstances(World& world) {
  for (const std::string& service : world.keysBelow("desired/")) {
    JsonText& stored = world.registers.at("desired/" + service).value;
    Json value = Json::parse(stored.text);
    if (value.contains("targets") && value["targets"].erase("recovery_keeps") > 0)
      stored.text = dumpJson(value);
  }
}

class Driver {
 public:
  explicit Driver(int host_count)
      : cluster_(World(host_count)), scheduler_(world_, cluster_.fibers) {
    // The CLI prints ages by the real clock.
    world_.epoch = std::chrono::floor<Millis>(SystemClock().wall());
    world_.programs = [this](const protocol::GenerationSpec& spec, const std::string& host) {
      return askProgram(spec, host);
    };
    int first_pid = 0;
    for (auto& [name, host] : world_.hosts) host.next_pid = first_pid += kPidsPerHost;
    for (auto& [name, host] : world_.hosts)
      host.on_event = [this](protocol::EventKind kind, const FakeGeneration& generation,
                             WallTime at) { record(kind, *generation.spec, at); };
  }

  [[noreturn]] void run() {
    for (;;) link_.send(serve(link_.receive()));
  }

 private:
  Json serve(const Json& request) {
    const std::string what = request.at("do");
    if (what == "start")
      return scheduler_.add({request.at("arguments"), request.at("ci_job"), request.at("hold_at"),
                             request.at("hold_name"), run_options_, lanes_});
    if (what == "follow") return follow(scheduler_.job(request.at("job")), request);
    if (what == "events") return events_;
    if (what == "take-changes") return std::exchange(changes_, Json::array());
    if (what == "take-leader-log")
      return {{"lines", std::exchange(cluster_.trace, {})},
              {"violations", std::exchange(cluster_.violations, {})}};
    if (what == "now") return world_.now.count();
    if (what == "inspect") return inspect(world_.host(request.at("host")));
    if (what == "signal")
      scheduler_.job(request.at("job")).signal(request.at("signal"));
    else if (what == "release")
      scheduler_.job(request.at("job")).release();
    else if (what == "use-lanes")
      lanes_ = &cluster_.fibers;
    else if (what == "record-changes")
      recordChanges(request.at("service"), request.at("host"));
    else if (what == "drop-rule")
      dropRule(request.at("rule"));
    else if (what == "start-leader")
      startLeader(request.at("inventory"));
    else if (what == "sleep")
      scheduler_.advance(Millis(request.at("ms").get<int>()), [] { return false; });
    else
      afflict(world_.host(request.at("host")), what, request);
    return nullptr;
  }

  void dropRule(const std::string& rule) {
    if (rule == "remembers_passed_instances")
      run_options_.before_effect = [this](Process&, const Effect&) {
        forgetPassedInstances(world_);
      };
    else
      run_options_.rules.*kRules.at(rule) = false;
  }

  // A real master in the foreground. It keeps the inventory as it is now.
  void startLeader(const std::string& directory) {
    world_.useInventory(
        std::make_shared<Inventory>(loadInventory(DiskFiles(), directory).inventory.value()));
    leader_.emplace(cluster_, "leader");
  }

  // From now on, notes each request of a command or of the leader after which a client on
  // `client_host` reaches other instances than just before it.
  void recordChanges(const std::string& service, int client_host) {
    const auto observe = [this, service, client_host](const std::string& effect, bool is_done) {
      const std::set<std::string> now = hostsServing(world_, world_.host(client_host), service);
      const std::set<std::string> before = std::exchange(serving_, now);
      if (is_done && now != before)
        changes_.push_back(
            {{"effect", effect}, {"at", world_.now.count()}, {"before", before}, {"after", now}});
    };
    run_options_.around_change = [observe](const Effect& effect, bool is_done) {
      observe(effect.op + " " + effect.subject + " on " + effect.host, is_done);
    };
    cluster_.around_request = [observe](const std::string& request, bool is_done) {
      observe("the leader's " + request, is_done);
    };
  }

  // Lets time pass until the job ends or is held or, with "until_output", has written something.
  Json follow(Job& job, const Json& request) {
    const bool until_output = request.at("until_output");
    scheduler_.advance(Millis(request.at("ms").get<int>()), [&] {
      return job.exitCode() || job.isHeld() ||
             (until_output && (job.out.hasMore() || job.err.hasMore()));
    });
    return {{"exit", job.exitCode() ? Json(*job.exitCode()) : Json()},
            {"out", job.out.takeMore()},
            {"err", job.err.takeMore()},
            {"held", job.isHeld()},
            {"steps", job.steps()},
            {"violations", job.violations()}};
  }

  void afflict(FakeHost& host, const std::string& what, const Json& request) {
    if (what == "cut" || what == "heal")
      host.cut = what == "cut";
    else if (what == "end-sessions")
      ++host.sessions;
    else if (what == "lose-ssh")
      host.frozen = true;
    else if (what == "hang-shim")
      hangShim(host);
    else if (what == "mend-disk")
      host.bad_disk = false;
    else if (what == "power-off")
      host.powerOff();
    else if (what == "boot")
      host.boot(world_.wall(), world_.programs);
    else if (what == "fill-disk")
      fillDisk(host);
    else if (what == "break-disk")
      host.bad_disk = true;
    else if (what == "kill-process")
      killProcess(host, request.at("pid"));
    else
      throw std::invalid_argument("unknown request: " + what);
  }

  void killProcess(FakeHost& host, int pid) const {
    for (auto& [ref, instance] : host.instances)
      for (auto& [number, generation] : instance.generations)
        if (generation.pid == pid) host.killProcess(generation, world_.wall());
  }

  static Json inspect(const FakeHost& host) {
    Json processes = Json::array(), names = Json::object();
    for (const auto& [ref, instance] : host.instances)
      for (const auto& [number, generation] : instance.generations) {
        if (generation.pid == 0) continue;
        Json& process = processes.emplace_back(describe(*generation.spec));
        process["env"] = generation.launched->env;
        process["pid"] = generation.pid;
        process["ready"] = generation.ready();
      }
    for (const auto& [service, known] : host.names)
      names[service] = {{"endpoints", Json::parse(known.endpoints.text)}};
    return {{"processes", processes}, {"names", names}};
  }

  Program askProgram(const protocol::GenerationSpec& spec, const std::string& host) {
    if (isPortTaken(world_.hosts.at(host), spec)) {
      Program refused(Behavior::kCrashes);
      refused.last_line = "Address already in use";
      return refused;
    }
    link_.send({{"launch", describe(spec)}, {"host", host}});
    const Json answer = link_.receive();
    Program program(answer.value("crashes", false)       ? Behavior::kCrashes
                    : answer.value("never_ready", false) ? Behavior::kNeverReady
                                                         : Behavior::kServes);
    program.startup = kStartup;
    if (answer.contains("lifetime_ms")) program.lifetime = Millis(answer["lifetime_ms"].get<int>());
    program.exit_status = answer.value("exit_status", 0);
    program.last_line = answer.value("last_line", "");
    return program;
  }

  void record(protocol::EventKind kind, const protocol::GenerationSpec& spec, WallTime at) {
    events_.push_back({{"kind", protocol::eventName(kind)},
                       {"service", spec.service},
                       {"index", spec.index},
                       {"version", spec.version},
                       {"at", formatTimeFixed(at)}});
  }

  static constexpr Millis kStartup{50};
  static constexpr int kPidsPerHost = 100'000;  // tests compare the pids of different hosts

  TestLink link_;
  Cluster cluster_;
  World& world_ = cluster_.world;
  Scheduler scheduler_;
  std::optional<SimMaster> leader_;
  Json events_ = Json::array();
  RunOptions run_options_;  // of each further command
  Fibers* lanes_ = nullptr;
  std::set<std::string> serving_;
  Json changes_ = Json::array();
};

}  // namespace
}  // namespace cctl::opsim

int main(int argc, char** argv) {
  if (argc != 2) {
    std::cerr << "usage: clusterctl_sim HOSTS\n";
    return 64;
  }
  cctl::opsim::Driver(std::stoi(argv[1])).run();
}
