#include "model/config/team_inventory.h"

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include "model/config/defaults.h"
#include "model/config/dependency_graph.h"
#include "model/config/job_keys.h"
#include "model/config/pinned_inputs.h"
#include "model/config/team_rules.h"
#include "model/core/utf8.h"
#include "model/parse/applications.h"
#include "model/parse/check.h"
#include "model/parse/merge.h"
#include "model/parse/read_teams.h"
#include "model/parse/reader.h"
#include "model/parse/schema.h"
#include "model/render/secret_uses.h"

namespace cctl {
namespace {

// ---- on the team's machine

Node::Sequence hiddenNamesIn(const Node& manifest) {
  Node::Sequence names;
  if (const Node* secrets = manifest.find("secrets")) names = secrets->items();
  std::erase_if(names, [](const Node& one) { return one.isMap(); });
  return names;
}

// Of a manifest, or of one of its processes. It keeps the hidden names, and defines `sent`.
Node withSentSecrets(const Node& manifest, const std::set<std::string>& sent) {
  if (!manifest.isMap()) return manifest;
  const Location& where = manifest.where();
  const Node source(where,
                    Node::Map{{"env", where, Node(where, Node::Scalar{kSentSecretSource, false})}});
  Node::Map sources;
  for (const std::string& name : sent) sources.push_back({name, where, source});
  Node::Sequence secrets = hiddenNamesIn(manifest);
  if (!sources.empty()) secrets.emplace_back(where, std::move(sources));
  const Node rest = withoutKeys(manifest, {"secrets", "secrets_from"});
  return secrets.empty() ? rest : withKey(rest, "secrets", Node(where, std::move(secrets)));
}

Result<Node> manifestToSend(const Inventory& inventory, const ServiceName& application) {
  std::set<std::string> secrets;
  for (const ServiceName& process : inventory.processesOf(application)) {
    const Manifest& manifest = inventory.services.at(process);
    for (const auto& [name, source] : definedSecrets(inventory, manifest))
      if (source.differsByHost())
        return fail(Code::kRefused,
                    "{}: nothing was changed: the secret {} differs by host; only an operator can "
                    "deploy that",
                    process, name);
    for (const auto& [name, source] : neededSecrets(inventory, manifest)) secrets.insert(name);
  }
  Node manifest = withSentSecrets(serviceFilesOf(inventory, application).manifest, secrets);
  if (const Node* processes = manifest.find("processes")) {
    Node::Map members = processes->members();
    for (Node::Member& one : members) one.value = withSentSecrets(one.value, {});
    manifest = withKey(manifest, "processes", Node(processes->where(), std::move(members)));
  }
  if (manifest.find("image") == nullptr) return manifest;
  return withKey(manifest, "image", Node(manifest.where(), Node::Scalar{"true", false}));
}

// ---- in a master

ServiceName nameOfSent(const Node& manifest) {
  const Node* name = manifest.find("service");
  return ServiceName(name != nullptr ? name->text() : "");
}

// Reads the manifests that a team has sent into an inventory.
class SentManifests {
 public:
  SentManifests(Inventory& inventory, const Team& team, const TeamFiles& files)
      : inventory_(inventory), team_(team), files_(files) {}

  Result<void> add(const Node& node) {
    const ServiceName name = nameOfSent(node);
    CCTL_CHECK(parseServiceName(name.str()));
    CCTL_CHECK(checkTeamName(inventory_, team_, name));
    const bool is_application = node.find("processes") != nullptr;
    CCTL_CHECK(checkKeepsItsKind(name, is_application));
    Application application{{}, node};
    for (const Node& process :
         is_application ? expandProcesses(node, problems_) : std::vector{node}) {
      CCTL_CHECK(checkTeamName(inventory_, team_, nameOfSent(process)));
      CCTL_CHECK(checkTeamKeys(process));
      if (addProcess(process)) application.processes.push_back(nameOfSent(process));
    }
    if (is_application && noteName(node)) inventory_.applications[name] = std::move(application);
    return {};
  }

  Result<void> finish() {
    std::erase_if(inventory_.applications,
                  [](const auto& one) { return one.second.processes.empty(); });
    if (!problems_.empty()) return fail(toError(problems_.sorted()));
    for (const ServiceName& name : processes_)
      CCTL_CHECK(checkTeamManifest(inventory_, team_, inventory_.services.at(name)));
    checkAddedServices(inventory_, processes_, problems_);
    if (!problems_.empty()) return fail(toError(problems_.sorted()));
    return {};
  }

 private:
  // Only `retire` removes a team's service, so the name would stand for both.
  Result<void> checkKeepsItsKind(const ServiceName& name, bool is_application) const {
    if (names_.contains(name) || !inventory_.hasService(name) ||
        inventory_.applications.contains(name) == is_application)
      return {};
    return fail(Code::kRefused,
                "{0}: nothing was changed: it is deployed {1} `processes`; choose another name, or "
                "run 'clusterctl retire {0}' first",
                name, is_application ? "without" : "with");
  }

  bool noteName(const Node& node) {
    if (names_.insert(nameOfSent(node)).second) return true;
    problems_.add(node.where(), fmt::format("service {} is sent twice", nameOfSent(node)));
    return false;
  }

  bool addProcess(const Node& node) {
    std::optional<Manifest> manifest = readManifest(withTeamDefaults(node, team_), problems_);
    if (!manifest || !noteName(node)) return false;
    const ServiceName name = manifest->service;
    manifest->team = team_.name;
    if (manifest->backup && inventory_.backups) manifest->backup->repository = *inventory_.backups;
    for (auto& [other, application] : inventory_.applications)
      std::erase(application.processes, name);
    Manifest& added = inventory_.services[name] = std::move(*manifest);
    processes_.insert(name);
    for (const std::string& file : templatesOf(inventory_, name)) addTemplate(file, added);
    applyDefaultReactions(added, inventory_.templates);
    return true;
  }

  // It must never resolve to another owner's template of that name.
  void addTemplate(const std::string& file, const Manifest& manifest) {
    const auto sent = files_.templates.find(file);
    if (sent == files_.templates.end())
      return problems_.add(manifest.where,
                           fmt::format("there is no template \"{}\"", printable(file)),
                           "add it to templates/");
    const Location where{"templates/" + printable(file)};
    if (findBadByte(sent->second)) problems_.add(where, "it has a control character");
    inventory_.templates[file] = {file, sent->second, where};
  }

  Inventory& inventory_;
  const Team& team_;
  const TeamFiles& files_;
  std::set<ServiceName> names_;  // of processes and applications
  std::set<ServiceName> processes_;
  Problems problems_;
};

}  // namespace

Inventory withStandIns(const Inventory& inventory, const StandIns& deployed) {
  Inventory all = inventory.asWritten();
  all.written = inventory.written ? inventory.written : std::make_shared<const Inventory>(all);
  std::map<ServiceName, std::set<ServiceName>> processes;
  for (const auto& [service, one] : deployed) {
    if (all.teamOf(service) == nullptr || all.hasService(service)) continue;
    all.stand_ins.emplace(service, one);
    all.services.emplace(service, one->manifest).first->second.is_stand_in = true;
    all.templates.insert(one->templates.begin(), one->templates.end());
    if (!one->application.empty()) processes[one->application].insert(service);
  }
  for (const auto& [application, own] : processes)
    if (!all.hasService(application))
      all.applications[application].processes = startOrder(all.services, own);
  return all;
}

std::vector<ServiceName> TeamFiles::names() const {
  std::vector<ServiceName> all;
  all.reserve(manifests.size());
  for (const Node& manifest : manifests) all.push_back(nameOfSent(manifest));
  return all;
}

Result<TeamFiles> teamFilesOf(const Inventory& inventory) {
  TeamFiles files{.cluster = inventory.cluster, .team = inventory.team};
  std::set<ServiceName> applications;
  for (const auto& [name, manifest] : inventory.services)
    applications.insert(inventory.applicationOf(name));
  for (const ServiceName& application : applications) {
    CCTL_TRY(files.manifests.emplace_back(), manifestToSend(inventory, application));
    files.templates.merge(serviceFilesOf(inventory, application).templates);
  }
  return files;
}

Result<Inventory> withTeamFiles(Inventory inventory, const Team& team, const TeamFiles& files) {
  if (files.cluster != inventory.cluster || files.team != team.name)
    return fail(Code::kUsage,
                "this inventory is for the team {} of the cluster {}, but the token is for the "
                "team {} of {}; choose the inventory with -i",
                printable(files.team), printable(files.cluster), team.name, inventory.cluster);
  SentManifests sent(inventory, team, files);
  for (const Node& manifest : files.manifests) CCTL_CHECK(sent.add(manifest));
  CCTL_CHECK(sent.finish());
  return inventory;
}

}  // namespace cctl
