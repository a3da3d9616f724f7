#include "model/compose/network.h"

#include <algorithm>
#include <charconv>

#include "model/compose/nearby_config.h"
#include "model/compose/nodes.h"
#include "model/config/limits.h"
#include "model/parse/schema.h"

namespace cctl::compose {
namespace {

std::string settingsTextOf(const Service& service) {
  std::string text = "\n";
  for (const Words& words : {service.entrypoint.value_or(Words()), service.command, service.hook,
                             service.health.command})
    text += fmt::format("{}\n", fmt::join(words, " "));
  for (const auto& [name, value] : service.env) {
    const size_t host = name.rfind("HOST");
    const auto port = service.env.find(name.substr(0, host) + "PORT");
    const bool is_address = containsAny(toLowerAscii(name), "host server addr");
    text += fmt::format("{}{}:{}\n", is_address ? "@" : "", value,
                        host != std::string::npos && port != service.env.end() ? port->second : "");
  }
  for (const auto& [inside, mount] : service.mounts)
    if (mount.kind == Mount::Kind::kConfig)
      text += effectiveLines(plainText(mount.source), service);
  return plainText(text);
}

// 0 stands for an address without a TCP port. `text` starts and ends with a line end.
std::set<int> portsAfter(const std::string& host, std::string_view text) {
  const auto in_name = [](char c) {
    return isLetterOrDigit(c) || c == '.' || c == '-' || c == '_';
  };
  // To nginx, http://NAME then means that group of servers.
  const bool is_upstream = text.contains(fmt::format("upstream {} ", host));
  std::set<int> ports;
  for (size_t at = text.find(host, 1); at != std::string_view::npos; at = text.find(host, at + 1)) {
    const std::string_view before = text.substr(0, at);
    const std::string_view after = text.substr(at + host.size());
    if (after.empty() || in_name(before.back()) || in_name(after[0]) || after.starts_with("://") ||
        after[after.find_first_of("@ /,;\n")] == '@')
      continue;
    const bool has_number = after[0] == ':' && after[1] != '\n';
    uint16_t port = before.ends_with("http://") && !has_number && !is_upstream ? 80 : 0;
    if (has_number && !before.ends_with("udp://"))
      std::from_chars(after.begin() + 1, after.end(), port);
    if (port != 0 || before.ends_with("//") || before.ends_with('@') || before.ends_with("-h "))
      ports.insert(port);
  }
  return ports;
}

Words exposedBy(const Service& service) {
  if (service.image_config) return service.image_config->exposed;
  if (!service.dockerfile.ports.empty()) return service.dockerfile.ports;
  for (const auto& [images, port] : {std::pair("postgres postgresql postgis pgvector", "5432"),
                                     {"mysql mariadb", "3306"},
                                     {"redis valkey", "6379"},
                                     {"mongo", "27017"},
                                     {"memcached", "11211"},
                                     {"rabbitmq", "5672"},
                                     {"elasticsearch opensearch", "9200"}})
    if (isOneOf(baseName(service.build ? service.dockerfile.base : service.release.repository),
                images))
      return {port};
  return {};
}

// An address does not say which protocol it is for. A TCP port that is declared too is added
// anyway.
bool declaresUdpPort(const Service& service, int number) {
  return std::ranges::count(exposedBy(service), fmt::format("{}/udp", number)) > 0 ||
         std::ranges::any_of(service.ports, [&](const PortMapping& port) {
           return port.udp && port.inside == number;
         });
}

void addPort(const NamedPort& port, std::vector<NamedPort>& ports) {
  const PortMapping& fresh = port.mapping;
  if (fresh.inside == 0 || (fresh.udp && !fresh.is_published)) return;
  for (NamedPort& other : ports) {
    PortMapping& known = other.mapping;
    if (known.inside != fresh.inside || known.udp != fresh.udp ||
        (fresh.is_published && known.host_port != fresh.host_port))
      continue;
    if (fresh.is_published && isEveryAddress(fresh.host_ip) && known.host_ip != fresh.host_ip)
      known.host_ip = isEveryAddress(known.host_ip) ? "" : fresh.host_ip;
    return;
  }
  ports.push_back(port);
}

void namePorts(std::vector<NamedPort>& ports) {
  std::set<std::string> taken;
  for (NamedPort& port : ports) {
    port.name =
        ports.size() == 1
            ? "main"
            : unusedName(fmt::format("{}{}", port.mapping.udp ? "udp" : "tcp", port.mapping.inside),
                         taken);
    taken.insert(port.name);
  }
}

}  // namespace

Network::Network(const Services& services) : services_(services) {
  for (const auto& [client_name, client] : services) {
    const std::string& text = settings_[client_name] = settingsTextOf(client);
    const std::string nearby = "\n" + client.nearby_config;
    for (const auto& [name, target] : services) {
      if (name == client_name) continue;
      for (const std::string& host : namesOf(target, client)) {
        for (const int port : portsAfter(host, text)) used_[{client_name, name}].insert(port);
        for (const int port : portsAfter(host, nearby)) mentioned_[name].insert(port);
      }
    }
  }
  for (const auto& [name, service] : services) ports_[name] = gatherPorts(service);
}

std::set<std::string> Network::namesOf(const Service& target, const Service& client) const {
  std::set<std::string> names;
  for (const auto& [network, own] : target.networks)
    if (client.networks.contains(network)) names.insert(own.begin(), own.end());
  for (const std::string& former : target.former_names)
    if (!names.empty() && (containsAny(settings_.at(client.name), former) ||
                           containsAny(client.nearby_config, former)))
      names.insert(former);
  if (const auto given = client.nicknames.find(target.name);
      given != client.nicknames.end() && !client.host_network)
    names.insert(given->second.begin(), given->second.end());
  return names;
}

bool Network::isUsed(const Service& service) const {
  return std::ranges::any_of(services_, [&](const auto& other) {
    return uses(other.first, service.name) || other.second.depends_on.contains(service.name);
  });
}

std::string Network::portUsedBy(const std::string& client, const std::string& target) const {
  if (!uses(client, target)) return "";
  std::string first;
  for (const auto& [port, is_optional, name] : ports_.at(target)) {
    if (port.udp) continue;
    if (used_.at({client, target}).contains(port.inside)) return name;
    if (first.empty() && !is_optional) first = name;
  }
  return first;
}

bool Network::isAddressed(const std::string& service) const {
  return mentioned_.contains(service) || std::ranges::any_of(services_, [&](const auto& other) {
           return uses(other.first, service);
         });
}

// Such a file may be unused, so the service does not have to open them.
void Network::addMentionedPorts(const Service& service, std::vector<NamedPort>& ports) const {
  constexpr size_t kMostPorts = 16;
  constexpr int kLowestPort = 21;  // a lower number is the tag of an image
  if (!mentioned_.contains(service.name)) return;
  for (const int number : mentioned_.at(service.name))
    if (number >= kLowestPort && ports.size() < kMostPorts && !declaresUdpPort(service, number))
      addPort({.mapping = {number}, .is_optional = true}, ports);
}

// A worker often runs the image of a server, and opens none of its ports.
std::vector<NamedPort> Network::gatherPorts(const Service& service) const {
  std::vector<NamedPort> ports;
  if (service.is_task) return ports;
  for (const PortMapping& port : service.ports) addPort({port}, ports);
  if (!service.host_network && services_.size() > 1) {
    for (const auto& [pair, numbers] : used_)
      for (const int number : numbers)
        if (pair.second == service.name && !declaresUdpPort(service, number))
          addPort({{number}}, ports);
    for (const char* host : {"localhost", "127.0.0.1"})
      for (const int number : portsAfter(
               host, plainText(fmt::format("\n{}\n", fmt::join(service.health.command, " ")))))
        if (!declaresUdpPort(service, number))
          addPort({.mapping = {number}, .is_optional = true}, ports);
    const bool shares_image = std::ranges::count(services_, service.image, [](const auto& one) {
                                return one.second.image;
                              }) > 1;
    const bool has_command =
        service.entrypoint ||
        (!service.command.empty() && !plainText(service.command[0]).starts_with('-'));
    for (const std::string& text : exposedBy(service))
      if (const auto parsed = parsePorts(text); parsed && parsed->size() == 1)
        addPort({.mapping = parsed->front(),
                 .is_optional = shares_image || has_command || service.build || !isUsed(service)},
                ports);
    addMentionedPorts(service, ports);
  }
  namePorts(ports);
  return ports;
}

void Network::addPorts(const Service& service, const Publishing& publishing, Node& manifest,
                       Problems& notes) const {
  if (service.host_network) return setMember(manifest, "network", textNode(service.where, "host"));
  for (const auto& [port, is_optional, name] : ports_.at(service.name)) {
    const PortScope scope = choosePortScope(service, port, name, publishing, notes);
    setMember(
        manifest, "ports", name,
        mapNode(service.where, {{"port", port.host_port != 0 ? std::to_string(port.host_port) : ""},
                                {"inside", std::to_string(port.inside)},
                                {"protocol", port.udp ? "udp" : ""},
                                {keyOfScope(scope), "true"},
                                {"optional", is_optional ? "true" : ""}}));
  }
  if (services_.size() == 1 || service.is_task) return;
  if (std::ranges::any_of(service.ports, &PortMapping::udp))
    notes.add(service.where, fmt::format("links carry no UDP, so other services reach the UDP "
                                         "ports of {} only where they are published",
                                         service.name));
  if (ports_.at(service.name).empty())
    notes.add(service.where,
              "no TCP port of this service is known, so the others cannot reach it by name",
              "if it has one, add `expose`");
}

// `taken` are the host names and link names that the client has already.
void Network::addLinksTo(const Service& target, const Service& client, std::set<std::string>& taken,
                         Node& manifest, Problems& notes) const {
  std::map<int, std::string> ports;
  for (const NamedPort& port : ports_.at(target.name))
    if (!port.mapping.udp) ports.emplace(port.mapping.inside, port.name);
  const std::set<std::string> names = namesOf(target, client);
  if (ports.empty() || names.empty()) return;
  if (memberOf(manifest, "connect").members().size() + ports.size() > kMaxLinks)
    return notes.add(client.where,
                     fmt::format("{} is not linked, because a service has at most {} links",
                                 target.name, kMaxLinks));
  // Links to one service share an address, so only the first needs its names.
  Words aliases;
  for (const std::string& name : names) {
    if (name == target.name || taken.insert(name).second)
      aliases.push_back(name);
    else
      notes.add(
          target.where,
          fmt::format("several services have the name {}, which leads to only one of them", name));
  }
  const bool is_ordered = client.depends_on.contains(target.name);
  for (const auto& [number, port] : ports) {
    const bool has_own_name =
        number == ports.begin()->first && plainName(target.name, 32) == target.name;
    const std::string name =
        has_own_name ? target.name
                     : unusedName(fmt::format("{}-{}", plainName(target.name, 22), number), taken);
    taken.insert(name);
    std::erase(aliases, name);
    Node link = mapNode(client.where, {{"service", target.cluster_name},
                                       {"port", ports_.at(target.name).size() > 1 ? port : ""},
                                       {"ordered", is_ordered ? "" : "false"},
                                       {"wait_if_stopped", "false"}});
    if (!aliases.empty())
      setMember(link, "aliases", listNode(target.where, std::exchange(aliases, {})));
    setMember(manifest, "connect", name, link);
  }
}

void Network::addLinks(const Service& client, Node& manifest, Problems& notes) const {
  std::set<std::string> taken;
  std::vector<const Service*> targets;
  for (const auto& [name, target] : services_) {
    if (!namesOf(target, client).empty()) taken.insert(name);
    if (name != client.name) targets.push_back(&target);
  }
  std::stable_partition(targets.begin(), targets.end(), [&](const Service* one) {
    return client.depends_on.contains(one->name) || uses(client.name, one->name);
  });
  for (const Service* target : targets) {
    addLinksTo(*target, client, taken, manifest, notes);
    if (client.depends_on.contains(target->name) &&
        memberOf(manifest, "connect").find(target->name) == nullptr)
      appendItem(manifest, "depends_on", textNode(client.where, target->cluster_name));
  }
  // A container knows itself by its service's name and its host name.
  for (const std::string& name : namesOf(client, client))
    if (name != client.cluster_name && name != memberOf(manifest, "hostname").text() &&
        (name == client.name || !taken.contains(name)) && parseHostName(name))
      appendItem(manifest, "aliases", textNode(client.where, name));
}

}  // namespace cctl::compose
