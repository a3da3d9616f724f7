#include "model/parse/read_teams.h"

#include <algorithm>
#include <set>
#include <utility>
#include <vector>

#include "model/core/node_set.h"
#include "model/parse/read_secrets.h"
#include "model/parse/reader.h"
#include "model/parse/schema.h"

namespace cctl {
namespace {

Result<std::string> parseTeamPattern(std::string_view text) {
  std::string example(text.substr(text.starts_with('!') ? 1 : 0));
  if (example.ends_with('*')) example.back() = 'x';
  if (parseServiceName(example)) return std::string(text);
  return fail(Code::kBadInput,
              "\"{}\" is not a name, a prefix such as \"search-*\", or either after '!'",
              printable(text));
}

void readTeamServices(const Node& node, const std::string& what, Team& team, Problems& problems) {
  for (const Node* item : readOneOrMore(node, what, problems)) {
    const auto pattern = readParsed(*item, what, parseTeamPattern, problems);
    if (pattern && pattern->starts_with('!'))
      team.excluded.push_back(pattern->substr(1));
    else if (pattern)
      team.included.push_back(*pattern);
  }
}

void readTeamUses(const Node& node, const std::string& what, Team& team, Problems& problems) {
  constexpr std::string_view kVariable = "vars.";
  for (const Node* item : readOneOrMore(node, what, problems)) {
    const std::string& text = item->text();
    if (text.starts_with(kVariable) && isPartName(text.substr(kVariable.size())))
      team.used_variables.insert(text.substr(kVariable.size()));
    else if (const auto service = readParsed(*item, what, parseServiceName, problems))
      team.used_services.insert(*service);
  }
}

Team readTeam(const Node::Member& entry, const Inventory& inventory, Problems& problems) {
  Team team{.name = entry.key, .where = entry.where};
  MapReader map(entry.value, "cluster:teams." + entry.key, problems);
  if (const Node* services = map.require("services", "`services: [\"search-*\"]`"))
    readTeamServices(*services, map.nameOf("services"), team, problems);
  if (const Node* hosts = map.require("hosts", "`hosts: GROUP`")) {
    team.hosts = readText(*hosts, map.nameOf("hosts"), problems).value_or("");
    if (hosts->isScalar() && !inventory.groups.contains(team.hosts))
      problems.add(
          hosts->where(),
          fmt::format("{}: there is no group \"{}\"", map.nameOf("hosts"), printable(team.hosts)),
          "add it to `groups`");
  }
  if (const Node* memory = map.require("memory", "`memory: 40G`"))
    team.memory =
        readSize(*memory, map.nameOf("memory"), uint64_t{1} << 20, uint64_t{1} << 54, problems)
            .value_or(0);
  if (const Node* uses = map.find("uses")) readTeamUses(*uses, map.nameOf("uses"), team, problems);
  if (const Node* domains = map.find("domains"))
    for (const Node* item : readOneOrMore(*domains, map.nameOf("domains"), problems))
      if (const auto host = readParsed(*item, map.nameOf("domains"), parseRouteHost, problems))
        team.domains.insert(*host);
  if (const Node* allowed = map.find("public"))
    team.allows_public = readTruth(*allowed, map.nameOf("public"), problems).value_or(false);
  if (const Node* required = map.find("sign_off"))
    team.waives_sign_off = readTruth(*required, map.nameOf("sign_off"), problems) == false;
  map.finish();
  return team;
}

// Any process can take a free port, or fill the disk.
void checkHostsOfTeam(const Inventory& inventory, const Team& team, Problems& problems) {
  const auto refuse = [&](const std::vector<HostName>& hosts, const char* role, const char* key) {
    std::vector<HostName> shared = hosts;
    std::erase_if(shared, [&](const HostName& name) {
      const Host* host = inventory.findHost(name);
      return host == nullptr || !host->groups.contains(team.hosts);
    });
    if (!shared.empty())
      problems.add(team.where,
                   fmt::format("teams.{}.hosts: a team's hosts run no {}, but the group has {}",
                               team.name, role, foldNames(shared)),
                   fmt::format("name other hosts in `{}`, or take these out of the group", key));
  };
  refuse(inventory.registry_hosts, "registry member", "registry.hosts");
  if (inventory.serve.names_hosts) refuse(inventory.serve.hosts, "master", "serve.hosts");
  if (inventory.ingress) refuse(inventory.ingress->hosts, "ingress", "ingress.hosts");
}

void checkTeamsAreApart(const Team& team, const Team& other, Problems& problems) {
  if (const std::string shared = sharedPattern(team, other); !shared.empty())
    problems.add(
        team.where,
        fmt::format("teams.{}.services: the team {} also has {}", team.name, other.name, shared),
        fmt::format("exclude it from one of them, as in \"!{}\"", shared));
  for (const std::string& domain : team.domains)
    if (other.domains.contains(domain))
      problems.add(
          team.where,
          fmt::format("teams.{}.domains: the team {} also has {}", team.name, other.name, domain),
          "remove it from one of them");
}

void checkNameIsPlatforms(const Inventory& inventory, const ServiceName& name,
                          const Location& where, Problems& problems) {
  if (const Team* team = inventory.teamOf(name))
    problems.add(where, fmt::format("service: {} is a name of the team {}", name, team->name),
                 fmt::format("delete this file to hand the service over, or add \"!{}\" to "
                             "teams.{}.services",
                             name, team->name));
}

void checkDomainIsPlatforms(const Inventory& inventory, const std::string& host,
                            const Location& where, Problems& problems) {
  for (const auto& [name, team] : inventory.teams)
    if (team.domains.contains(host))
      problems.add(where, fmt::format("route: {} is a domain of the team {}", host, name),
                   fmt::format("use another name, or remove it from teams.{}.domains", name));
}

Node plainValue(const Location& where, std::string text) {
  return {where, Node::Scalar{std::move(text), false}};
}

Node withDefault(const Node& map, const std::string& key, std::string text) {
  if (!map.isMap() || map.find(key) != nullptr) return map;
  return withKey(map, key, plainValue(map.where(), std::move(text)));
}

Node withUnorderedLinks(const Node& connect, const Team& team) {
  Node::Map links = connect.members();
  for (Node::Member& link : links) {
    Node keys = link.value;
    if (keys.isScalar()) keys = withKey(Node(link.where, Node::Map()), "service", link.value);
    if (const Node* target = keys.find("service");
        target != nullptr &&
        (!team.matches(target->text()) || target->text().starts_with(kReservedPrefix)))
      link.value = withDefault(keys, "ordered", "false");
  }
  return {connect.where(), std::move(links)};
}

}  // namespace

void readTeams(const Node& node, Inventory& inventory, Problems& problems) {
  if (!MapReader(node, "cluster:teams", problems).ok()) return;
  for (const Node::Member& entry : node.members()) {
    if (parseServiceName(entry.key))
      inventory.teams[entry.key] = readTeam(entry, inventory, problems);
    else
      problems.add(entry.where,
                   fmt::format("teams: \"{}\" is not a team's name", printable(entry.key)),
                   "use a-z, 0-9, '_' and '-'");
  }
}

void checkTeams(const Inventory& inventory, Problems& problems) {
  if (inventory.teams.empty()) return;
  for (const auto& [name, team] : inventory.teams) {
    checkHostsOfTeam(inventory, team, problems);
    for (const auto& [other_name, other] : inventory.teams)
      if (other_name < name) checkTeamsAreApart(team, other, problems);
    if (inventory.sign_off.required && !team.waives_sign_off)
      problems.add(team.where,
                   fmt::format("teams.{}: a team can run any code with `run` and `env`, so "
                               "`sign_off` cannot bind it",
                               name),
                   "add `sign_off: false` to its entry");
  }
  const Inventory& platform = inventory.asWritten();
  for (const auto& [name, application] : platform.applications)
    checkNameIsPlatforms(inventory, name, application.source.where(), problems);
  for (const auto& [name, manifest] : platform.services) {
    checkNameIsPlatforms(inventory, name, manifest.where, problems);
    for (const HttpRoute& route : manifest.routes)
      checkDomainIsPlatforms(inventory, route.host, manifest.where, problems);
  }
}

void readTeamCluster(const Node& node, const std::string& directory, Inventory& inventory,
                     Problems& problems) {
  MapReader map(node, "cluster", problems);
  const auto name = [&](const char* key, const char* example) {
    const Node* value = map.require(key, example);
    return value == nullptr
               ? ""
               : readParsed(*value, key, parseServiceName, problems).value_or(ServiceName()).str();
  };
  inventory.cluster = name("cluster", "`cluster: prod`");
  inventory.team = name("team", "`team: search`");
  inventory.releases = directory + "/../releases";
  if (const Node* releases = map.find("releases"))
    inventory.releases =
        readLocalPath(*releases, "releases", problems).value_or(inventory.releases);
  if (const Node* secrets = map.find("secrets")) {
    readSecrets(*secrets, inventory.secrets, inventory.secret_sources, problems);
    for (const auto& [hidden, where] : inventory.secrets)
      problems.add(where, "secrets: a team hides a variable in the manifest that has it",
                   "move this name there");
  }
  if (const Node* from = map.find("secrets_from"))
    inventory.secrets_from = readSecretSource(*from, "secrets_from", problems);
  for (const char* key : {"extends", "overrides"}) (void)map.find(key);  // see readCluster()
  map.finish();
}

Node withTeamDefaults(const Node& manifest, const Team& team) {
  Node whole = withDefault(manifest, "user", kAutoUser);
  if (const Node* connect = manifest.find("connect"); connect != nullptr && connect->isMap())
    whole = withKey(whole, "connect", withUnorderedLinks(*connect, team));
  const Node* place = manifest.find("place");
  if (!manifest.isMap() || manifest.find("data_of") != nullptr ||
      (place != nullptr && place->find("hosts") != nullptr))
    return whole;
  const Node written = place != nullptr ? *place : Node(manifest.where(), Node::Map());
  return withKey(whole, "place", withDefault(written, "group", team.hosts));
}

Node withKey(const Node& map, const std::string& key, Node value) {
  Node::Map members = map.members();
  if (const auto found = std::ranges::find(members, key, &Node::Member::key);
      found != members.end())
    found->value = std::move(value);
  else
    members.push_back({key, map.where(), std::move(value)});
  return {map.where(), std::move(members)};
}

}  // namespace cctl
