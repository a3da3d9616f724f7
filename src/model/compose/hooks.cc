#include "model/compose/hooks.h"

#include <algorithm>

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

// Empty if it can be one.
std::string whyNoHook(const Services& services, const Service& task, const Service& owner) {
  if (!task.refusals.empty()) return "it is refused";
  if (task.image != owner.image) return "it has another image";
  if (wholeCommandOf(task).empty()) return "its command is unknown";
  for (const char* key : {"user", "workdir", "capabilities"})
    if (memberOf(task.settings, key) != memberOf(owner.settings, key))
      return fmt::format("they differ in {}", key);
  for (const auto& [inside, mount] : task.mounts)
    if (const auto same = owner.mounts.find(inside); same == owner.mounts.end() ||
                                                     same->second.source != mount.source ||
                                                     (same->second.read_only && !mount.read_only))
      return "they differ in the mount at " + inside;
  for (const auto& [network, names] : task.networks)
    if (!owner.networks.contains(network)) return "only it is in the network " + network;
  for (const auto& [name, other] : services)
    if (other.depends_on.contains(task.name) && dependsOn(services, owner.name, name))
      return name + " needs it earlier";
  return "";
}

// The words stay arguments, so that the shell interprets none of them.
Words oneAfterAnother(const Words& first, const Words& second) {
  if (first.empty()) return second;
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
  for (std::string& word : oneAfterAnother(task.hook, wholeCommandOf(task)))
    words.push_back(std::move(word));
  return words;
}

void makeHook(const Service& task, Service& owner, Project& project) {
  owner.hook = oneAfterAnother(owner.hook, hookCommandOf(task, owner));
  owner.depends_on.insert(task.depends_on.begin(), task.depends_on.end());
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

void convertTask(const std::string& name, Project& project) {
  Service& task = project.services.at(name);
  const std::vector<Service*> waiters = waitersOf(project.services, name);
  for (Service* owner : waiters) {
    if (!whyNoHook(project.services, task, *owner).empty()) continue;
    makeHook(task, *owner, project);
    project.services.erase(name);
    return;
  }
  for (Service* waiter : waiters)
    waiter->refusals.push_back(
        {waiter->depends_on.at(name).where,
         fmt::format("{} must complete first, and cannot be its hook, because {}", name,
                     whyNoHook(project.services, task, *waiter)),
         "remove the dependency, and do that step with 'clusterctl run'"});
  if (!waiters.empty())
    task.refusals.push_back(
        {task.where, "it must complete first, and cannot be a hook of a service that waits for it",
         ""});
}

}  // namespace

void turnTasksIntoHooks(Project& project) {
  std::set<std::string> open;
  for (const auto& [name, service] : project.services)
    if (!waitersOf(project.services, name).empty()) open.insert(name);
  const auto is_first = [&](const std::string& task) {
    return std::ranges::none_of(
        open, [&](const std::string& other) { return dependsOn(project.services, task, other); });
  };
  while (!open.empty())
    convertTask(open.extract(std::ranges::find_if(open, is_first)).value(), project);
}

}  // namespace cctl::compose
