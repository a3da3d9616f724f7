#include "model/config/job_keys.h"

#include <algorithm>

#include "model/config/defaults.h"
#include "model/config/key_classes.h"
#include "model/config/pinned_inputs.h"
#include "model/core/utf8.h"
#include "model/parse/applications.h"
#include "model/parse/check.h"
#include "model/parse/read_guests.h"
#include "model/parse/reader.h"

namespace cctl {
namespace {

// What a map's keys are.
enum class KeyLevel { kManifest, kProcessNames, kProcess, kOther };

KeyLevel levelBelow(KeyLevel level, const std::string& key) {
  if (level == KeyLevel::kManifest && key == "processes") return KeyLevel::kProcessNames;
  return level == KeyLevel::kProcessNames ? KeyLevel::kProcess : KeyLevel::kOther;
}

bool isJobKey(KeyLevel level, const std::string& key) {
  const KeyRow* row = findKeyRow(key);
  return (level == KeyLevel::kManifest || level == KeyLevel::kProcess) && row != nullptr &&
         row->for_jobs;
}

void addOperatorEdits(const Node& own, const Node& of_job, KeyLevel level,
                      const std::string& prefix, std::vector<std::string>& edits) {
  std::map<std::string, std::pair<const Node*, const Node*>> values;
  for (const Node::Member& one : own.members()) values[one.key].first = &one.value;
  for (const Node::Member& one : of_job.members()) values[one.key].second = &one.value;
  for (const auto& [key, pair] : values) {
    const auto& [mine, theirs] = pair;
    const bool is_in_both = mine != nullptr && theirs != nullptr;
    if (isJobKey(level, key)) continue;
    if (is_in_both && mine->isMap() && theirs->isMap())
      addOperatorEdits(*mine, *theirs, levelBelow(level, key), prefix + key + ".", edits);
    else if (!is_in_both || *mine != *theirs)
      edits.push_back(prefix + key);
  }
}

// The result has the job's order and spelling where they change nothing, so that a checkout of the
// job's commit has the same text as the masters.
Node mergeJobKeys(const Node& own, const Node& of_job, KeyLevel level) {
  if (level == KeyLevel::kOther || !own.isMap() || !of_job.isMap())
    return own == of_job ? of_job : own;
  Node::Map members;
  for (const Node::Member& one : of_job.members())
    if (isJobKey(level, one.key))
      members.push_back(one);
    else if (const Node* mine = own.find(one.key))
      members.push_back(
          {one.key, one.where, mergeJobKeys(*mine, one.value, levelBelow(level, one.key))});
  for (const Node::Member& one : own.members())
    if (!isJobKey(level, one.key) && of_job.find(one.key) == nullptr) members.push_back(one);
  return {of_job.where(), std::move(members)};
}

void takeJobTemplates(const ServiceFiles& job, const ServiceName& application, Inventory& inventory,
                      Problems& problems) {
  for (const std::string& name : templatesOf(inventory, application)) {
    const auto text = job.templates.find(name);
    if (text == job.templates.end()) continue;
    const Location where{"templates/" + name};
    if (findBadByte(text->second)) problems.add(where, "it has a control character");
    inventory.templates[name] = {name, text->second, where};
  }
}

std::vector<Problem> problemsOfInventory(const Inventory& inventory) {
  Problems problems;
  Problems warnings;
  checkInventory(inventory, true, problems, warnings);
  return problems.sorted();
}

}  // namespace

ServiceFiles serviceFilesOf(const Inventory& inventory, const ServiceName& application) {
  ServiceFiles files{inventory.applications.contains(application)
                         ? inventory.applications.at(application).source
                         : inventory.services.at(application).source};
  for (const std::string& name : templatesOf(inventory, application))
    files.templates[name] = inventory.templates.at(name).text;
  return files;
}

std::vector<std::string> findOperatorEdits(const Node& own, const Node& of_job) {
  std::vector<std::string> edits;
  addOperatorEdits(own, of_job, KeyLevel::kManifest, "", edits);
  // Their order is that of the rollout, and the first one runs the hooks.
  if (const Node* processes = own.find("processes");
      edits.empty() && processes != nullptr &&
      !std::ranges::equal(processes->members(), of_job.find("processes")->members(), {},
                          &Node::Member::key, &Node::Member::key))
    edits.emplace_back("processes");
  return edits;
}

Result<Inventory> withJobKeys(Inventory inventory, const ServiceName& application,
                              const ServiceFiles& job) {
  const Node merged = mergeJobKeys(serviceFilesOf(inventory, application).manifest, job.manifest,
                                   KeyLevel::kManifest);
  const bool has_processes = inventory.applications.contains(application);
  if (has_processes) inventory.applications.at(application).source = merged;
  Problems problems;
  takeJobTemplates(job, application, inventory, problems);
  for (const Node& node : has_processes ? expandProcesses(merged, problems) : std::vector{merged})
    if (std::optional<Manifest> manifest = readManifest(node, problems)) {
      if (manifest->backup && inventory.backups) manifest->backup->repository = *inventory.backups;
      applyDefaultReactions(*manifest, inventory.templates);
      inventory.services.at(manifest->service) = *manifest;
    }
  if (!problems.empty()) return fail(toError(problems.sorted()));
  passUsersToGuests(inventory);
  return inventory;
}

Result<void> checkNoNewProblem(const Inventory& before, const Inventory& merged) {
  std::vector<Problem> problems = problemsOfInventory(merged);
  if (problems.empty()) return {};
  // One application's pins need not suit the others.
  for (const Problem& known : problemsOfInventory(before)) std::erase(problems, known);
  // A hint may list the names of other services' secrets.
  for (Problem& one : problems) one.hint.clear();
  return problems.empty() ? Result<void>() : fail(toError(problems));
}

}  // namespace cctl
