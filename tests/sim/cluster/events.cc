#include "sim/cluster/events.h"

#include <iterator>
#include <sstream>
#include <stdexcept>

#include "ops/queries/status_snapshots.h"
#include "registry/membership.h"
#include "serve/core/observed_cluster.h"
#include "sim/cluster/installed_bundle.h"
#include "sim/cluster/twin_runs.h"
#include "sim/ops/election.h"

namespace cctl::opsim {
namespace {

constexpr Millis kSuperviseEvery{50};
constexpr Millis kShutdownTakes{700};
constexpr Millis kLongestCommand{600'000};

// For a mutant.
Command deployEachProcess(const CommandLine& line) {
  return {"deploy shop", [version = line.word(2)](ops::Operation& operation) {
            const Report first = deploy("shop-site", version).run(operation);
            return first.error ? first : deploy("shop-worker", version).run(operation);
          }};
}

serve::ClusterProblems problemsOfStatus(ops::Operation& operation) {
  const std::vector<HostName>& hosts = operation.inventory().host_order;
  operation.fleet.begin(hosts, ops::Need::kShim);
  const auto reports = ops::probeHosts(operation.fleet, hosts, "", nullptr);
  ops::WantedView wanted = ops::readWanted(operation);
  ops::addDetails(operation, reports, nullptr, wanted);
  return serve::problemsOf({operation.inventory(), reports, wanted});
}

void killProcesses(FakeHost& host, const std::string& service, WallTime now) {
  for (auto& [ref, instance] : host.instances)
    for (auto& [number, generation] : instance.generations)
      if (ref.service == service && generation.pid != 0) host.killProcess(generation, now);
}

}  // namespace

Stage::Stage(Mutant mutant, Setup setup) : cluster_(std::move(mutant), setup) {
  if (setup.masters == Masters::kInstalled) installBundle(cluster_.world);
  if (setup.masters == Masters::kInstalled && setup.is_old)
    fillOldMasterStore(
        cluster_.master_store.emplace(TempDir::create("clusterctl-master").value()).path());
  backup_ = cluster_.world.registers;
  supervise();
  if (setup.masters == Masters::kNone) return;
  supplyMasters();
  masters_.emplace_back(cluster_, "master1");
  cluster_.fibers.wait(Millis(1'000));
  masters_.emplace_back(cluster_, "master2");
  cluster_.fibers.wait(Millis(2'000));
}

Stage::~Stage() {
  for (SimMaster& one : masters_) {
    one.party.frozen = false;
    cluster_.fibers.spawn(&one.party, [&one] { one.stop(); });
  }
  for (const Millis end = cluster_.world.now + kLongestCommand;
       cluster_.fibers.alive() > 0 && cluster_.world.now < end;)
    cluster_.fibers.wait(Millis(100));
}

void Stage::supervise() {
  for (auto& [name, host] : cluster_.world.hosts)
    if (host.powered) host.supervise(cluster_.world.wall(), cluster_.world.programs);
  if (clusterHasReplicaSet()) electPrimaries(cluster_.world);
  if (hostsMayHang()) noteHarm();
  checkData();
  checkRoute();
  cluster_.fibers.at(cluster_.world.now + kSuperviseEvery, nullptr, [this] { supervise(); });
}

void Stage::noteHarm() {
  for (const char* service : {"web", "api"})
    for (const Endpoint& one : cluster_.world.endpoints(service))
      if (!cluster_.servesClients(one)) cluster_.harmed[one.host.str()] = cluster_.world.now;
}

void Stage::supplyMasters() {
  for (SimMaster& one : masters_) {
    if (one.party.frozen || !one.master) continue;
    const auto inventory = cluster_.setup.masters == Masters::kInstalled
                               ? loadInstalledBundle(cluster_, one.name)
                               : cluster_.inventoryWith(cluster_.checkout);
    if (inventory) one.supply(cluster_, inventory);
  }
  cluster_.fibers.at(cluster_.world.now + Millis(2'000), nullptr, [this] { supplyMasters(); });
}

// Every checkout has the route. Only a rollback and a retire ask for a service without it.
void Stage::checkRoute() {
  const auto& routes = cluster_.world.host(2).ingress.routes;
  const std::string before =
      std::exchange(routed_to_, routes.empty() ? "" : routes.front().service);
  if (!before.empty() && routed_to_.empty() && !cluster_.registry_was_restored &&
      !cluster_.wasLogged("$ rollback") && !cluster_.wasLogged("$ retire " + before))
    cluster_.reportOnce("route", "it was taken from " + before + " before another service had it");
}

void Stage::checkData() {
  const SimMaster* leading = leader();
  data_checks_.check(leading != nullptr ? leading->name : "");
}

SimMaster* Stage::leader() {
  for (SimMaster& one : masters_)
    if (!one.party.frozen && one.master && one.master->model().master().leads) return &one;
  return nullptr;
}

void Stage::play(const std::string& event) {
  std::istringstream stream(event);
  const Words words{std::istream_iterator<std::string>(stream), {}};
  const std::string& verb = words.at(0);
  if (verb == "wait") return cluster_.fibers.wait(Millis(std::stoi(words.at(1))));
  cluster_.log("EVENT " + event);
  if (verb == "compare")
    return compareTwinRuns(cluster_, CommandLine(event.substr(verb.size())), cluster_.checkout);
  if (verb == "fail-receiver")
    return cluster_.receivers.fail(words.at(1), words.at(2), Millis(std::stoi(words.at(3))));
  if (verb != "$" && verb != "edit") requests_.onFault();
  if (verb == "$")
    startCommand(CommandLine(event.substr(1)));
  else if (verb == "edit")
    cluster_.checkout.edit(words.at(1));
  else if (verb == "back-up-registry")
    backup_ = cluster_.world.registers;
  else if (verb == "restore-registry")
    restoreRegistry();
  else if (verb == "rewind-service")  // a restored backup, before `registry recover`
    for (const char* prefix : {"desired/", "endpoints/"})
      cluster_.world.registers[prefix + words.at(1)] = backup_.at(prefix + words.at(1));
  else if (verb == "firewall")
    cluster_.firewalled.insert(words.at(1));
  else if (verb == "switchover")
    switchOver(cluster_.world);
  else if (verb == "kill-waiter")
    team_.killWaiter();
  else if (verb == "kill-command" || verb == "interrupt-command")
    next_effect_ = [kills = verb == "kill-command"](Process& process) {
      kills ? process.kill(false) : process.interrupt();
    };
  else if (!(words.at(1).starts_with("master") ? playOnMaster(words) : playOnHost(words)))
    throw std::invalid_argument("unknown event " + event);
  checkData();
}

bool Stage::playOnHost(const Words& words) {
  const std::string& verb = words[0];
  World& world = cluster_.world;
  FakeHost& host = world.hosts.at(words[1]);
  host.was_cut_off |=
      verb.starts_with("cut") || verb == "freeze" || verb == "stall" || verb == "lock-out";
  if (verb == "power-off" || verb == "shutdown" || verb == "heal")
    cluster_.stalled.erase(host.name);
  if (verb == "power-off") {
    host.powerOff();
  } else if (verb == "wipe") {
    host.wipe();
  } else if (verb == "shutdown") {
    if (!host.powered) return true;
    host.powerOff();
    host.powered = true;
    host.shim_runs = host.shim_can_start = false;
    cluster_.shutting_down.insert(host.name);
    cluster_.fibers.wait(kShutdownTakes);
    cluster_.shutting_down.erase(host.name);
    host.powered = false;
  } else if (verb == "boot" || verb == "boot-without-shim") {
    if (host.powered && !cluster_.booted_without_shim.contains(host.name)) return true;
    host.powered = true;
    host.frozen = false;
    // A command would have to install the shim.
    host.shim_runs = host.shim_can_start = verb == "boot";
    cluster_.booted_without_shim.erase(host.name);
    if (host.shim_runs)
      host.boot(world.wall(), world.programs);
    else
      cluster_.booted_without_shim.insert(host.name);
  } else if (verb == "cut" && words.size() == 2) {
    host.cut = true;
  } else if (verb == "cut" || verb == "cut-replies") {
    cluster_.cuts[{words.at(2), host.name}] = verb == "cut" ? Cut::kBothWays : Cut::kReplies;
  } else if (verb == "fill") {
    host.disk_full = true;
  } else if (verb == "freeze") {
    host.frozen = host.shim_runs;
  } else if (verb == "stall") {
    host.frozen = host.shim_runs;
    if (host.frozen && host.powered) cluster_.stalled.insert(host.name);
  } else if (verb == "lock-out") {
    cluster_.locked_out.insert(host.name);
    ++host.connections;
  } else if (verb == "kill-shim") {
    ++host.connections;
  } else if (verb == "crash" || verb == "break" || verb == "hang") {
    if (verb != "crash")
      cluster_.broken[{host.name, words.at(2)}] =
          verb == "break" ? Behavior::kCrashes : Behavior::kNeverReady;
    killProcesses(host, words.at(2), world.wall());
  } else if (verb == "unready" || verb == "leak") {
    for (auto& [ref, instance] : host.instances)
      for (auto& [number, generation] : instance.generations)
        if (ref.service == words.at(2))
          (verb == "leak" ? generation.leaking_pid : generation.unready_pid) = generation.pid;
  } else if (verb == "heal") {
    for (auto& [ref, instance] : host.instances)
      for (auto& [number, generation] : instance.generations) generation.unready_pid = 0;
    host.cut = host.disk_full = host.frozen = false;
    cluster_.locked_out.erase(host.name);
    std::erase_if(cluster_.cuts, [&](const auto& one) { return one.first.second == host.name; });
    std::erase_if(cluster_.broken, [&](const auto& one) { return one.first.first == host.name; });
  } else {
    return false;
  }
  return true;
}

bool Stage::playOnMaster(const Words& words) {
  const auto one = std::find_if(masters_.begin(), masters_.end(),
                                [&](const SimMaster& master) { return master.name == words[1]; });
  if (one == masters_.end()) return masters_.empty();
  one->party.frozen = words[0] == "freeze";
  if (words[0] != "restart-master") return words[0] == "freeze" || words[0] == "heal";
  ended_masters_.splice(ended_masters_.end(), masters_, one);
  cluster_.fibers.spawn(&one->party, [one] { one->stop(); });
  masters_.emplace_back(cluster_, words[1]);
  return true;
}

void Stage::startCommand(CommandLine line) {
  if (cluster_.setup.masters != Masters::kInstalled) line.options.erase("--pipeline");
  const bool is_split =
      cluster_.mutant.splits_applications && line.word(0) == "deploy" && line.word(1) == "shop";
  std::optional<Command> command =
      is_split ? deployEachProcess(line)
               : line.command(cluster_.inventoryWith(cluster_.checkout).get());
  if (!command) throw std::invalid_argument("unknown command " + line.word(0));
  Checkout checkout = line.has("--colleague") ? Checkout() : cluster_.checkout;
  if (line.has("--branch")) checkout.setting = checkout.variable = 7;
  if (line.has("--stale-secrets")) checkout.secret = 0;
  checkout.is_uncommitted = line.has("--uncommitted");
  // Installed masters would follow that inventory.
  checkout.lacks_host5 = line.has("--outdated") && cluster_.setup.masters != Masters::kInstalled;
  checkout.scales_db = line.has("--scaled") && !checkout.lacks_host5;
  cluster_.world.hosts.at("host5").was_cut_off |= checkout.lacks_host5;
  const auto request = requests_.begin(line, checkout);
  RunOptions options;
  options.inventory = cluster_.inventoryWith(checkout);
  options.by_colleague = line.has("--stale-secrets");
  if (line.has("--runner")) options.pipeline = "example/shop";
  options.wait_until = [this](Millis time) { cluster_.fibers.waitUntil(time); };
  const auto check_sent = sending_.begin(line, checkout, *command, options);
  const auto member = team_.begin(line, *command, options);
  options.before_effect = [this, member](Process& process, const Effect& effect) {
    team_.beforeEffect(*member, process, effect);
    if (cluster_.mutant.sabotage) cluster_.mutant.sabotage(cluster_.world);
    if (effect.changes && next_effect_) std::exchange(next_effect_, nullptr)(process);
  };
  options.before_step = [this, request](Process&, std::string_view step) {
    if (step == "store secrets" || step == "record") requests_.onCommit(*request);
  };
  const bool without_data = line.has("--without-data");
  const bool restores = line.word(0) == "restore" && line.word(1) != "pg";
  if (restores) data_checks_.beginRestore();
  const auto waiver = data_checks_.commands.insert(
      data_checks_.commands.end(), {without_data || restores || line.has("--skip-unreachable"),
                                    without_data, checkout.lacks_host5});
  ++commands_;
  next_effect_ = nullptr;
  cluster_.fibers.spawn(
      nullptr, [this, options, waiver, request, member, command, check_sent, restores] {
        last_outcome_ = run(cluster_.world, *command, options);
        cluster_.log(fmt::format("ended: {}\n{}", command->text, last_outcome_.text()));
        cluster_.report(command->text, last_outcome_.violations);
        changes_.end(*request, last_outcome_);
        decisions_.end(*request, last_outcome_);
        migrations_.end(*request, last_outcome_);
        requests_.end(request, last_outcome_);
        team_.end(member, last_outcome_);
        check_sent(last_outcome_);
        --commands_;
        if (restores) data_checks_.endRestore(last_outcome_);
        data_checks_.commands.erase(waiver);
      });
}

Outcome Stage::runToEnd(const std::string& command) {
  play("$ " + command);
  stabilize();
  return last_outcome_;
}

void Stage::settle(Millis least) {
  const World& world = cluster_.world;
  cluster_.fibers.wait(least);
  if (masters_.empty()) return;
  // A shim may have given up on a crashing program just now, so a repair may be in progress.
  for (int waits = 0; waits < 100 && !world.keysBelow("lock/").empty(); ++waits)
    cluster_.fibers.wait(Millis(100));
  // The leader checks dependent services only once the new endpoints have been at rest.
  if (world.read("endpoints/web").age < Millis(10'000)) cluster_.fibers.wait(Millis(10'000));
}

serve::ClusterProblems Stage::problems() {
  if (const SimMaster* leading = leader())
    return serve::currentProblems(serve::summarize(leading->master->model().snapshot()));
  return problemsWithoutMaster(cluster_.world, cluster_.inventoryWith(cluster_.checkout));
}

serve::ClusterProblems problemsWithoutMaster(World world,
                                             std::shared_ptr<const Inventory> inventory) {
  serve::ClusterProblems found;
  run(world,
      {"status",
       [&](ops::Operation& operation) {
         found = problemsOfStatus(operation);
         return Report();
       }},
      {.inventory = std::move(inventory)});
  return found;
}

// As an operator restores a backup: while no command runs, and followed by `registry recover`.
void Stage::restoreRegistry() {
  World& world = cluster_.world;
  const std::set<std::string> locks = world.keysBelow("lock/");
  if (commands_ > 0 || !locks.empty()) return;
  ++world.incarnation;
  for (auto& [key, stored] : world.registers)
    stored = {registry::raisedTo(world.incarnation, stored.revision + 1),
              backup_.contains(key) ? backup_.at(key).value : JsonText(), world.now};
  cluster_.registry_was_restored = true;
}

void Stage::stabilize() {
  for (SimMaster& one : masters_) one.party.frozen = false;
  for (const HostName& member : cluster_.world.inventory()->registry_hosts)
    if (!cluster_.hasQuorum("master1") || !cluster_.hasQuorum("master2"))
      for (const char* verb : {"boot ", "heal "}) play(verb + member.str());
  for (const Millis end = cluster_.world.now + kLongestCommand;
       (commands_ > 0 || (!masters_.empty() && leader() == nullptr)) && cluster_.world.now < end;)
    cluster_.fibers.wait(Millis(100));
  if (commands_ > 0) cluster_.report("the end", {"a command does not end"});
}

}  // namespace cctl::opsim
