#include "model/compose/convert.h"

#include <algorithm>

#include "base/split.h"
#include "model/compose/data_owners.h"
#include "model/compose/nearby_config.h"
#include "model/compose/network.h"
#include "model/compose/nodes.h"
#include "model/compose/peers.h"
#include "model/compose/read_project.h"
#include "model/compose/service_names.h"
#include "model/compose/tasks.h"
#include "model/core/schedule.h"
#include "model/parse/flatten.h"
#include "model/parse/reader.h"
#include "model/render/shell_variables.h"

namespace cctl::compose {
namespace {

constexpr size_t kManifestWidth = 100;
// Compose waits for ever, and a first start often creates a database.
constexpr Millis kLeastStartTimeout{300'000};

std::string manifestText(const Node& manifest) {
  std::string text;
  for (const auto& [key, where, value] : manifest.members()) {
    if (key == "mounts") text += "# These stay on the host, so the service must stay there too.\n";
    const std::string line = fmt::format("{}: {}\n", key, flowYaml(value));
    const bool fits = value.isScalar() || (line.size() <= kManifestWidth &&
                                           (key != "env" || value.members().size() == 1));
    text += fits ? line : key + ":\n";
    if (fits) continue;
    for (const Node& item : value.items()) text += fmt::format("  - {}\n", flowYaml(item));
    for (const Node::Member& member : value.members())
      text += fmt::format("  {}: {}\n", flowYaml(textNode({}, member.key)), flowYaml(member.value));
  }
  return text;
}

// A whole file stays editable as a block, where that keeps its bytes.
std::string secretsText(const SecretValues& values) {
  std::string text;
  for (const auto& [name, value] : values) {
    const std::string key = flowYaml(textNode({}, name));
    std::string block = key + ": |2-\n";
    for (const std::string_view line : splitAt(value, "\n")) block += fmt::format("  {}\n", line);
    Node read;
    Problems problems;
    const bool is_exact = containsAny(value, "\n") && parseYaml(block, "", read, problems) &&
                          memberOf(read, name).text() == value;
    text += is_exact ? block
                     : fmt::format("{}: {}\n", key, flowYaml(Node({}, Node::Scalar{value, true})));
  }
  return text;
}

// An entry point is not a template, so one with a secret moves into `run`.
void addCommands(const Service& service, Secrets& secrets, Node& manifest) {
  Words entrypoint = service.entrypoint.value_or(Words());
  Words run = entrypoint;
  run.insert(run.end(), service.command.begin(), service.command.end());
  run = secrets.command(run);
  for (std::string& word : entrypoint) word = plainText(word);
  if (!std::equal(entrypoint.begin(), entrypoint.end(), run.begin())) entrypoint.clear();
  run.erase(run.begin(), run.begin() + std::ssize(entrypoint));
  if (service.entrypoint) setMember(manifest, "entrypoint", listNode(service.where, entrypoint));
  if (!run.empty()) setMember(manifest, "run", listNode(service.where, run));
  if (!service.hook.empty())
    setMember(manifest, "hooks", "pre_deploy",
              listNode(service.where, secrets.command(service.hook)));
}

void addEnvironment(const Service& service, Secrets& secrets, Node& manifest) {
  std::map<std::string, std::string> env = service.env;
  // With one port, clusterctl would replace the image's PORT.
  const Node& only_port = memberOf(memberOf(memberOf(manifest, "ports"), "main"), "inside");
  if (const auto& image = service.image_config; image && image->env.contains("PORT") &&
                                                !only_port.isNull() &&
                                                image->env.at("PORT") != only_port.text())
    env.emplace("PORT", image->env.at("PORT"));
  Node::Map members;
  for (const auto& [name, value] : env)
    members.push_back(
        {name, service.where,
         textNode(service.where, withLiteralShellVariables(secrets.variable(name, value)))});
  if (!members.empty()) setMember(manifest, "env", Node(service.where, std::move(members)));
}

void addSupervision(const Service& service, const std::optional<PeerUse>& peer, Secrets& secrets,
                    Node& manifest, Problems& notes) {
  const HealthCheck& health = service.health;
  const Location& where = service.where;
  if (service.is_task)
    return setMember(manifest, "schedule", textNode(where, std::string(kAtDeploy)));
  std::string awaited_port;
  for (const Node::Member& port : memberOf(manifest, "ports").members())
    if (awaited_port.empty() && port.value.find("optional") == nullptr &&
        port.value.find("protocol") == nullptr)
      awaited_port = port.key;
  // It is usually that of a server whose image a worker shares. Compose does not act on its
  // failure.
  const bool has_foreign_check = awaited_port.empty() && health.command.empty() &&
                                 (service.entrypoint || !service.command.empty()) &&
                                 (service.image_config ? !service.image_config->health_check.empty()
                                                       : service.dockerfile.has_health_check);
  if (has_foreign_check && !health.is_disabled)
    notes.add(where, "it has its own command and no port, so the image's HEALTHCHECK is not used");
  const bool image_may_check = !service.image_config || !service.image_config->health_check.empty();
  Node ready;
  if (peer && !health.is_disabled && (!health.command.empty() || image_may_check)) {
    setMember(ready, "tcp", textNode(where, peer->port));
    notes.add(where,
              fmt::format("{0} and {1} may need each other to become healthy, so {0} is ready when "
                          "its port is open",
                          service.name, peer->peer),
              "if its health check passes alone, use that as `health.ready`");
  } else if (!health.command.empty()) {
    setMember(ready, "exec", listNode(where, secrets.command(health.command)));
    setMember(ready, "timeout", textNode(where, formatDuration(health.timeout)));
  } else if (has_foreign_check || (health.is_disabled && image_may_check)) {
    setMember(ready, awaited_port.empty() ? "exec" : "tcp",
              awaited_port.empty() ? listNode(where, {"true"}) : textNode(where, awaited_port));
  }
  if (!ready.isNull()) setMember(manifest, "health", "ready", ready);
  if (!ready.isNull() || !awaited_port.empty() || image_may_check)
    setMember(manifest, "health", "start_timeout",
              textNode(where, formatDuration(std::max(health.fails_after, kLeastStartTimeout))));

  const bool is_server = !awaited_port.empty() || !health.command.empty();
  if (service.restart == "always" || (service.restart.empty() && is_server)) return;
  setMember(manifest, "restart", "policy",
            textNode(where, service.restart.empty() ? "on-failure" : service.restart));
  if (!is_server)
    notes.add(where, "a deploy expects this service to keep running",
              "if it runs to completion, replace `ports`, `health` and `restart` with `schedule: "
              "\"@deploy\"`");
}

bool usesSecrets(const Node& manifest) {
  return containsAny(flowYaml(manifest), "{{secret.") ||
         std::ranges::any_of(memberOf(manifest, "config").items(),
                             [](const Node& file) { return file.find("template") != nullptr; });
}

std::string secretsFileOf(const Project& project) {
  return fmt::format("secrets/{}/values.yaml", project.cluster_name);
}

// A password such as "hunter" is not replaced where it may be an ordinary word.
void noteVisiblePasswords(const Node& manifest, const Location& where, Storage& storage) {
  for (const Node::Member& member : manifest.members())
    for (const std::string& name : storage.secrets.passwordsIn(flowYaml(member.value))) {
      if (isOneOf(member.key, "image user workdir hostname mounts volumes aliases"))
        storage.notes.add(
            where, fmt::format("`{}` cannot have a secret, so it shows the value of {}", member.key,
                               name));
      else if (isOneOf(member.key, "entrypoint run hooks env health"))
        storage.notes.add(
            where, fmt::format("`{}` has a word that equals the value of {}", member.key, name),
            "if it is that password, refer to the secret instead");
    }
}

// Its nodes have their places in the Compose file.
Node manifestOf(const Service& service, const Destination& destination, const Network& network,
                Storage& storage) {
  const Location& where = service.where;
  Node manifest =
      mapNode(where, {{"service", service.cluster_name},
                      {"image", service.release.is_tag ? service.release.repository : "true"}});
  if (isGuest(service))
    setMember(manifest, "data_of",
              textNode(where, storage.project.services.at(service.data_owner).cluster_name));
  else
    setMember(manifest, "place", "hosts", listNode(where, {destination.host}));
  if (service.replicas > 1)
    setMember(manifest, "place", "per_host", textNode(where, std::to_string(service.replicas)));
  addCommands(service, storage.secrets, manifest);
  for (const Node::Member& setting : service.settings.members())
    setMember(manifest, setting.key, setting.value);
  network.addPorts(service, destination.publishing, manifest, storage.notes);
  network.addLinks(service, manifest, storage.notes);
  addStorage(service, storage, manifest);
  // A directory that is created on the host ties even a guest to it.
  const auto is_created = [](const Node& mount) { return mount.find("create") != nullptr; };
  if (const Node* mounts = manifest.find("mounts");
      isGuest(service) && mounts != nullptr && std::ranges::any_of(mounts->items(), is_created))
    setMember(manifest, "place", "hosts", listNode(where, {destination.host}));
  addSupervision(service, findPeer(service, storage.project.services, network), storage.secrets,
                 manifest, storage.notes);
  addEnvironment(service, storage.secrets, manifest);
  if (usesSecrets(manifest) && !storage.secrets.values().empty())
    setMember(manifest, "secrets_from",
              mapNode(where, {{"file", secretsFileOf(storage.project)}, {"format", "yaml"}}));
  for (const std::string& note : storage.secrets.takeNotes()) storage.notes.add(where, note);
  noteVisiblePasswords(manifest, where, storage);
  return manifest;
}

std::vector<Problem> mistakesIn(const Node& manifest, const Service& service) {
  Problems problems;
  const std::optional<Manifest> read = readManifest(manifest, problems);
  if (read && service.replicas > 1 && !read->allPortsShareable())
    problems.add(service.where, "its replicas cannot all publish the same port",
                 "remove the host's port, and add a `route` after the import");
  return problems.sorted();
}

// Within a round, `apply` starts services by name, each after its dependencies.
std::vector<Words> roundsOf(const Services& services, const Network& network) {
  Services needs = services;
  for (auto& [name, service] : needs)
    if (isGuest(service)) service.depends_on[service.data_owner];
  for (auto& [name, service] : needs)
    for (const auto& [other, unused] : services)
      if (network.uses(name, other) && !dependsOn(needs, other, name)) service.depends_on[other];
  std::vector<Words> rounds(1);
  std::map<std::string, size_t> round_of;
  const std::function<size_t(const std::string&)> place = [&](const std::string& name) {
    if (round_of.contains(name)) return round_of[name];
    size_t round = 0;
    for (const auto& [other, unused] : needs.at(name).depends_on) {
      const bool comes_first =
          dependsOn(services, name, other) ||
          (other == services.begin()->first && services.at(other).depends_on.empty());
      // A guest may mount a volume that the first start of its owner creates.
      const bool is_owner = other == services.at(name).data_owner;
      round = std::max(round, place(other) + (comes_first && !is_owner ? 0 : 1));
    }
    rounds.resize(std::max(rounds.size(), round + 1));
    rounds[round].push_back(name);
    return round_of[name] = round;
  };
  for (const auto& [name, service] : services) place(name);
  std::erase(rounds, Words());
  return rounds;
}

// Refuses the services whose manifests are invalid.
Conversion convertServices(Project& project, Secrets secrets, const Destination& destination,
                           const Machine& machine) {
  Conversion result;
  result.notes = project.notes;
  const Network network(project.services);
  Storage storage{project, machine, "/srv/clusterctl-volumes/" + destination.cluster, secrets,
                  result.notes};
  storage.root = destination.root;
  // A guest that only reads needs the absolute path of the data.
  if (!destination.root.starts_with('~'))
    chooseDataOwners(project.services, machine, {destination.earlier, storage.host_dir});
  for (auto& [name, service] : project.services) {
    const Node manifest = manifestOf(service, destination, network, storage);
    service.refusals = mistakesIn(manifest, service);
    result.files[fmt::format("services/{}.yaml", service.cluster_name)] =
        manifestHeading(project.cluster_name, destination.source) + manifestText(manifest);
  }
  for (const auto& [name, text] : storage.templates) result.files["templates/" + name] = text;
  if (!secrets.values().empty())
    result.files[secretsFileOf(project)] = secretsText(secrets.values());
  result.private_dir = parentPath(secretsFileOf(project));
  result.data = std::move(storage.data);
  result.rounds = roundsOf(project.services, network);
  return result;
}

// True if there were any.
bool takeRefused(Project& project, std::map<std::string, std::vector<Problem>>& refused) {
  for (const auto& [name, service] : project.services)
    if (!service.refusals.empty()) refused[name] = service.refusals;
  const size_t count =
      std::erase_if(project.services, [&](const auto& one) { return refused.contains(one.first); });
  for (auto& [name, service] : project.services)
    for (const auto& [other, why] : refused)
      if (const auto needed = service.depends_on.extract(other);
          needed && needed.mapped().must_complete)
        service.refusals.push_back({needed.mapped().where,
                                    other + " must complete first, and is refused",
                                    "remove the dependency, and do that step yourself"});
      else if (needed)
        project.notes.add(needed.mapped().where,
                          fmt::format("{} depends on {}, and is imported without it", name, other));
  if (count > 0) takeRefused(project, refused);
  return count > 0;
}

}  // namespace

Conversion convertProject(Project project, const Destination& destination, const Machine& machine) {
  const Secrets secrets(project, destination.secret_names);
  readNearbyConfig(project, machine);
  convertTasks(project);
  refuseHiddenCode(project, machine);
  readMountedFiles(project, machine);
  std::map<std::string, std::vector<Problem>> refused;
  takeRefused(project, refused);
  Conversion result = convertServices(project, secrets, destination, machine);
  while (takeRefused(project, refused))
    result = convertServices(project, secrets, destination, machine);
  result.services = std::move(project.services);
  result.refused = std::move(refused);
  return result;
}

}  // namespace cctl::compose
