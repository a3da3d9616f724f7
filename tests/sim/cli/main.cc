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
#include "sim/cli/scheduler.h"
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
    {"gives_up_on_hung_hosts", &ops::SafetyRules::gives_up_on_hung_hosts}};

class Driver {
 public:
  explicit Driver(int host_count) : world_(host_count), scheduler_(world_) {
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
                             request.at("hold_name"), run_options_});
    if (what == "follow") return follow(scheduler_.job(request.at("job")), request);
    if (what == "events") return events_;
    if (what == "take-losses") return std::exchange(losses_, Json::array());
    if (what == "now") return world_.now.count();
    if (what == "inspect") return inspect(world_.host(request.at("host")));
    if (what == "signal")
      scheduler_.job(request.at("job")).signal(request.at("signal"));
    else if (what == "release")
      scheduler_.job(request.at("job")).release();
    else if (what == "record-losses")
      recordLosses(request.at("service"), request.at("host"));
    else if (what == "drop-rule")
      run_options_.rules.*kRules.at(request.at("rule").get<std::string>()) = false;
    else if (what == "sleep")
      scheduler_.advance(Millis(request.at("ms").get<int>()), [] { return false; });
    else
      afflict(world_.host(request.at("host")), what, request);
    return nullptr;
  }

  // From now on, notes each request of a command after which a client on `client_host` reaches
  // fewer instances than just before it.
  void recordLosses(const std::string& service, int client_host) {
    run_options_.around_change = [this, service, client_host](const Effect& effect, bool is_done) {
      const std::set<std::string> now = hostsServing(world_, world_.host(client_host), service);
      const std::set<std::string> before = std::exchange(serving_, now);
      if (is_done && now.size() < before.size())
        losses_.push_back({{"effect", effect.op + " " + effect.subject + " on " + effect.host},
                           {"before", before},
                           {"after", now}});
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
  World world_;
  Scheduler scheduler_;
  Json events_ = Json::array();
  RunOptions run_options_;  // of each further command
  std::set<std::string> serving_;
  Json losses_ = Json::array();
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
