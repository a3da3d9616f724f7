#include "model/compose/tasks.h"

#include <algorithm>

#include "base/split.h"
#include "model/compose/network.h"
#include "model/compose/nodes.h"
#include "model/compose/read_project.h"

namespace cctl::compose {
namespace {

std::vector<Service*> waitersOf(Services& services, const std::string& task) {
  std::vector<Service*> waiters;
  for (auto& [name, service] : services)
    if (service.depends_on.contains(task) && service.depends_on.at(task).must_complete)
      waiters.push_back(&service);
  return waiters;
}

// A hook does not use the entry point by itself.
Words wholeCommandOf(const Service& task) {
  return containerCommand(task.image_config.value_or(ImageConfig()),
                          {.entrypoint = task.entrypoint}, task.command);
}

bool canBeHook(const Services& services, const Service& task, const Service& owner) {
  if (!task.refusals.empty() || !owner.refusals.empty() || owner.is_task ||
      task.image != owner.image || wholeCommandOf(task).empty() ||
      (task.dockerfile.has_entrypoint && !task.entrypoint) ||
      task.host_network != owner.host_network)
    return false;
  for (const char* key : {"user", "workdir", "capabilities"})
    if (memberOf(task.settings, key) != memberOf(owner.settings, key)) return false;
  for (const auto& [inside, mount] : task.mounts)
    if (const auto same = owner.mounts.find(inside); same == owner.mounts.end() ||
                                                     same->second.source != mount.source ||
                                                     (same->second.read_only && !mount.read_only))
      return false;
  for (const auto& [network, names] : task.networks)
    if (!owner.networks.contains(network)) return false;
  return std::ranges::none_of(services, [&](const auto& earlier) {
    return earlier.second.depends_on.contains(task.name) &&
           dependsOn(services, owner.name, earlier.first);
  });
}

// The words stay arguments, so that the shell interprets none of them.
Words oneAfterAnother(const Words& first, const Words& second) {
  if (second.empty()) return first;
  std::string script;
  for (size_t i = 1; i <= first.size(); ++i) script += fmt::format("\"${{{}}}\" ", i);
  Words words{"/bin/sh", "-c", fmt::format("{}&& shift {} && exec \"$@\"", script, first.size()),
              "sh"};
  for (const Words* part : {&first, &second}) words.insert(words.end(), part->begin(), part->end());
  return words;
}

Words hookCommandOf(const Service& task, const Service& owner) {
  Words words{"env"};
  for (const auto& [name, value] : task.env)
    if (!owner.env.contains(name) || owner.env.at(name) != value)
      words.push_back(fmt::format("{}={}", name, value));
  if (words.size() == 1) words.clear();
  for (std::string& word : wholeCommandOf(task)) words.push_back(std::move(word));
  return words;
}

void makeHook(const Service& task, Service& owner, Project& project) {
  owner.hook = oneAfterAnother(hookCommandOf(task, owner), owner.hook);
  for (const auto& [name, needed] : task.depends_on)
    owner.depends_on.emplace(name, needed).first->second.must_complete |= needed.must_complete;
  for (auto& [name, other] : project.services)
    if (other.depends_on.erase(task.name) > 0 && name != owner.name)
      other.depends_on.emplace(owner.name, Dependency{.where = task.where});
  project.notes.add(task.where,
                    fmt::format("{} becomes the pre_deploy hook of {}, and runs once for each "
                                "version with that service's settings",
                                task.name, owner.name),
                    task.entrypoint || task.image_config
                        ? ""
                        : "if the image has an entry point, put it before the hook's command");
}

void makeTask(Service& task) {
  task.is_task = true;
  task.replicas = 1;
}

void convertAwaited(const std::string& name, Project& project) {
  Service& task = project.services.at(name);
  for (Service* owner : waitersOf(project.services, name)) {
    if (!canBeHook(project.services, task, *owner)) continue;
    makeHook(task, *owner, project);
    project.services.erase(name);
    return;
  }
  makeTask(task);
  project.notes.add(
      task.where,
      fmt::format("{} becomes a task, which runs once for each of its own versions", name),
      "give it a new version whenever it must run again");
}

// The command that a script ends with, apart from `echo`, `exit` and `true`.
std::string lastStepOf(std::string_view script) {
  std::string last;
  for (std::string_view step : splitAt(script, ";&|\n")) {
    step.remove_prefix(std::min(step.find_first_not_of(' '), step.size()));
    if (!step.empty() && !isOneOf(step.substr(0, step.find(' ')), "exit echo true")) last = step;
  }
  return last;
}

bool hasAnyWord(const std::string& text, std::string_view separators, std::string_view list) {
  return std::ranges::any_of(splitAt(text, separators),
                             [&](std::string_view word) { return isOneOf(word, list); });
}

// Compose has no key for it. Only a service that nothing can reach is considered.
bool looksLikeTask(const Service& service, const Services& services, const Network& network) {
  if (service.restart == "always" || !service.ports.empty() || !service.health.command.empty() ||
      service.replicas > 1 || services.size() == 1 || network.isAddressed(service.name))
    return false;
  for (const auto& [name, other] : services)
    if (dependsOn(services, name, service.name) && network.uses(service.name, name)) return false;
  const std::string last = lastStepOf(
      plainText(fmt::format("{} {}", fmt::join(service.entrypoint.value_or(Words()), " "),
                            fmt::join(service.command, " "))));
  const std::string name = plainName(service.name);
  if (hasAnyWord(fmt::format("{} {}", name, last), " /-_:.",
                 "worker work server serve service api daemon scheduler cron beat mirror watch "
                 "tail sleep wait"))
    return false;
  const bool others_restart = std::ranges::any_of(
      services, [](const auto& other) { return other.second.restart == "always"; });
  return (service.restart == "never" && !last.empty() &&
          (others_restart || hasAnyWord(last, " /", "echo cp mkdir touch psql mysql curl wget"))) ||
         name.starts_with("create") ||
         hasAnyWord(name, "-_",
                    "init initdb setup bootstrap migrate migration migrations migrator seed seeder "
                    "flyway liquibase") ||
         hasAnyWord(last, " /:", "migrate collectstatic alembic mc chown chmod");
}

}  // namespace

void convertTasks(Project& project) {
  const Network network(project.services);
  Words open;
  for (auto& [name, service] : project.services) {
    if (!waitersOf(project.services, name).empty()) {
      open.insert(open.begin(), name);
    } else if (looksLikeTask(service, project.services, network)) {
      makeTask(service);
      project.notes.add(service.where,
                        fmt::format("{} seems to run to completion, so it becomes a task", name),
                        "if it keeps running, remove `schedule` from its manifest");
    }
  }
  // The last one comes first, because only a service that stays can take a hook.
  const auto is_last = [&](const std::string& task) {
    return std::ranges::none_of(
        open, [&](const std::string& other) { return dependsOn(project.services, other, task); });
  };
  while (!open.empty()) {
    const auto next = std::ranges::find_if(open, is_last);
    convertAwaited(*next, project);
    open.erase(next);
  }
}

}  // namespace cctl::compose
