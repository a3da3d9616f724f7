#include "team_checks.h"

#include <nlohmann/json.hpp>

#include "model/config/master_service.h"
#include "ops/state/lock.h"

namespace cctl::opsim {
namespace {

std::map<std::string, std::string> bundledInventory(const World& world) {
  std::map<std::string, std::string> files;
  const Json record = Json::parse(world.read("masters").value.text);
  for (const auto& [name, host] : world.hosts)
    if (const auto stored = host.secrets.find(
            {kMasterService, record.is_null() ? "none" : record.value("bundle", "")});
        stored != host.secrets.end())
      files = stored->second.values;
  for (const char* other : {"routes", "pinned"}) files.erase(other);
  return files;
}

}  // namespace

TeamChecks::Handle TeamChecks::begin(const CommandLine& line, Command& command,
                                     RunOptions& options) {
  const auto member = members_.insert(
      members_.end(), {line, fmt::format("{:040}", ++commits_), bundledInventory(cluster_.world)});
  for (Member& one : members_) one.overlaps |= members_.size() > 1;
  command.run = [run = command.run, commit = member->commit](ops::Operation& operation) {
    operation.checkout->commit = ops::GitCommit{commit};
    return run(operation);
  };
  if (line.has("--colleague")) {
    const auto own = std::make_shared<Inventory>(*options.inventory);
    own->releases = member->store.emplace(TempDir::create("clusterctl-colleague").value()).path();
    options.inventory = own;
  }
  return member;
}

// A write has happened by the time of the next effect, unless the command has to repeat it.
void TeamChecks::beforeEffect(Member& member, Process& process, const Effect& effect) {
  const Millis now = cluster_.world.now;
  const std::string service = effect.subject.substr(effect.subject.find('/') + 1);
  const std::string written =
      std::exchange(member.last_write, effect.op == "write" ? effect.subject : "");
  if (effect.op == "write" && effect.subject == "lock/" + member.queue)
    checkTurn(member, std::exchange(member.queue, ""));
  if (effect.op != "read" || !effect.subject.starts_with("lock/")) return;
  if (written == "queue/" + service) {
    if (std::exchange(member.queue, service) != service ||
        now - member.renewed > ops::kLeaseDuration / 2)
      member.arrived = now;
    member.renewed = now;
  }
  if (!member.queue.empty() && std::exchange(kills_waiter_, false)) process.kill(false);
}

void TeamChecks::checkTurn(const Member& member, const std::string& service) {
  for (const Member& other : members_)
    if (other.queue == service && other.arrived + Millis(20) < member.arrived &&
        cluster_.world.now - other.renewed < ops::kLeaseDuration / 2)
      cluster_.reportOnce("queue",
                          fmt::format("{} has overtaken {}", fmt::join(member.line.words, " "),
                                      fmt::join(other.line.words, " ")));
}

void TeamChecks::end(Handle member, const Outcome& outcome) {
  const CommandLine& line = member->line;
  const std::string name = line.word(0);
  if (name == "deploy" && line.word(1) == "web" && outcome.done() && !line.has("--pipeline") &&
      !outcome.warned("commits were not recorded") &&
      !cluster_.world.read("commits/web").value.text.contains(member->commit))
    cluster_.reportOnce("commit", "that of a deploy is not recorded");
  auto bundle = bundledInventory(cluster_.world);
  if (line.has("--colleague") && !member->overlaps && !cluster_.registry_was_restored &&
      bundle != member->bundle) {
    if (!outcome.warned("undoes the change"))
      cluster_.reportOnce("checkout", name + " has undone a change in silence");
    if (name == "deploy" || name == "apply" || name == "retire")
      for (auto* files : {&bundle, &member->bundle})
        files->erase("inventory/services/" + line.word(1) + ".yaml");
    if (!line.word(1).empty() && bundle != member->bundle)
      cluster_.reportOnce("checkout", name + " has undone a change in passing");
  }
  members_.erase(member);
}

}  // namespace cctl::opsim
