#include "model/compose/read_network.h"

#include <algorithm>
#include "model/core/names.h"

namespace cctl::compose {
namespace {

Node inShortForm(const Node& port, const Reading& r) {
  if (!port.isMap()) return port;
  Keys keys(port, "ports", r);
  const std::string protocol = keys.text("protocol");
  const std::string text = fmt::format("{}:{}:{}/{}", keys.text("host_ip"), keys.text("published"),
                                       keys.text("target"), protocol.empty() ? "tcp" : protocol);
  keys.allowOnly("name mode app_protocol");
  return textNode(port.where(), text);
}

void readPortList(Keys& keys, std::string_view key, const Reading& r) {
  constexpr size_t kLongestRange = 64;
  for (const Node& item : keys.list(key)) {
    auto ports = readParsed(inShortForm(item, r), key, parsePorts, r.problems)
                     .value_or(std::vector<PortMapping>());
    if (ports.size() > kLongestRange)
      return r.refuse(item.where(),
                      fmt::format("{}: a service has at most {} ports", key, kLongestRange),
                      "use `network_mode: host`");
    for (PortMapping& port : ports) {
      port.is_published = key == "ports";
      r.service.ports.push_back(port);
    }
  }
}

void joinNetwork(const Node::Member& entry, Words names, const Reading& r) {
  Keys own(entry.value, "networks." + entry.key, r);
  for (const std::string& alias : own.words("aliases")) names.push_back(alias);
  own.refuse("ipv4_address ipv6_address link_local_ips mac_address",
             "a container has no fixed address; use its name");
  std::erase(names, "");
  r.service.networks[entry.key] = std::move(names);

  Keys network(r.definitionOf("networks", entry.key, entry.where), "networks." + entry.key, r);
  if (!isOneOf(network.text("driver"), "bridge overlay"))
    network.refuse("driver", "there are no network drivers");
  network.ignore("internal", "its services can make outbound connections");
  network.ignore("external",
                 "only the services of this import are linked; for another, give it `ports`, and "
                 "its client `connect`");
}

// As in "shop-db-1".
Words containerNames(char separator, const Reading& r) {
  constexpr int kMostNamed = 16;
  Words names;
  for (int number = 1; number <= std::min(r.service.replicas, kMostNamed); ++number)
    if (const auto name = parseHostName(
            fmt::format("{1}{0}{2}{0}{3}", separator, r.project.name, r.service.name, number)))
      names.push_back(name->str());
  return names;
}

void readDependencies(Keys& keys, const Reading& r) {
  for (const auto& [name, where, value] : keys.entries("depends_on")) {
    Keys entry(value, "depends_on." + name, r);
    const Node& condition = entry.get("condition");
    const bool must_complete =
        !condition.isNull() && readChoice<bool>(condition, "condition",
                                                {{"service_started", false},
                                                 {"service_healthy", false},
                                                 {"service_completed_successfully", true}},
                                                r.problems) == true;
    r.service.depends_on[name] = {must_complete, entry.flag("required", true), where,
                                  condition.text() == "service_healthy"};
    entry.allowOnly("restart");
  }
  for (const std::string& link : keys.words("links")) {
    const std::string name = link.substr(0, link.find(':'));
    r.service.depends_on.emplace(name, Dependency{.where = keys.get("links").where()});
    r.service.nicknames[name].push_back(link.substr(link.find(':') + 1));
  }
}

}  // namespace

void readNetwork(Keys& keys, const Reading& reading) {
  Service& service = reading.service;
  const std::string mode = keys.text("network_mode");
  service.host_network = mode == "host";
  if (!isOneOf(mode, "host bridge default"))
    keys.refuse("network_mode", "a container has either its own network or the host's");
  for (const char* key : {"ports", "expose"}) {
    if (service.host_network)
      keys.ignore(key, "the program binds the host's ports itself");
    else
      readPortList(keys, key, reading);
  }
  Words names{keys.text("container_name")};
  if (names[0].empty()) {
    names = containerNames('-', reading);
    service.former_names = containerNames('_', reading);
  }
  names.insert(names.end(), {service.name, keys.text("hostname")});
  for (const Node::Member& entry : keys.entries("networks")) joinNetwork(entry, names, reading);
  if (service.networks.empty() && mode.empty())
    joinNetwork({"default", service.where, {}}, names, reading);
  readDependencies(keys, reading);
  keys.ignore("extra_hosts", "containers see the host's /etc/hosts, so add the names there");
  for (const char* key : {"dns", "dns_opt", "dns_search"})
    keys.ignore(key, "containers use the host's resolvers");
  keys.refuse("external_links", "import both projects, and link them with `connect`");
  keys.refuse("mac_address", "a container has no fixed address");
}

}  // namespace cctl::compose
