#include "model/parse/read_links.h"

#include <algorithm>

#include "model/config/limits.h"
#include "model/core/node_set.h"
#include "model/parse/schema.h"
#include "model/place/placement.h"
#include "model/render/links.h"

namespace cctl {
namespace {

// SERVICE, or {service, port, instance, wait, wait_if_stopped, ordered, local_port, prefer,
// aliases}.
std::optional<ServiceLink> readServiceLink(const Node::Member& member, Problems& problems) {
  const std::string what = "connect." + member.key;
  ServiceLink link{member.key, {}};
  link.where = member.value.where();
  const Node* service = &member.value;
  if (member.value.isMap()) {
    MapReader map(member.value, "service:" + what, problems);
    service = map.require("service", "`service: postgres`");
    if (const Node* port = map.find("port"))
      link.port = readText(*port, what + ".port", problems).value_or("");
    if (const Node* instance = map.find("instance"))
      if (const auto index = readInteger(*instance, what + ".instance", 0, 999'999, problems))
        link.instance = static_cast<int>(*index);
    if (const Node* wait = map.find("wait"))
      link.wait =
          readDuration(*wait, what + ".wait", Millis(1'000), std::chrono::hours(1), problems)
              .value_or(link.wait);
    if (const Node* waits = map.find("wait_if_stopped"))
      link.waits_if_stopped = readTruth(*waits, what + ".wait_if_stopped", problems).value_or(true);
    if (const Node* ordered = map.find("ordered"))
      link.ordered = readTruth(*ordered, what + ".ordered", problems).value_or(true);
    if (const Node* port = map.find("local_port"))
      if (const auto number = readInteger(*port, what + ".local_port", 1, 65535, problems))
        link.local_port = static_cast<uint16_t>(*number);
    if (const Node* prefer = map.find("prefer"))
      link.prefer = readText(*prefer, what + ".prefer", problems).value_or("");
    map.find("aliases");  // see readContainer()
    map.finish();
  }
  if (service == nullptr) return std::nullopt;
  const auto target = readParsed(*service, what, parseServiceName, problems);
  if (!target) return std::nullopt;
  link.target = *target;
  return link;
}

void reportLink(const ServiceLink& link, const std::string& text, std::string hint,
                Problems& problems) {
  problems.add(link.where, fmt::format("connect.{}: {}", link.name, text), std::move(hint));
}

void checkTargetPort(const ServiceLink& link, const Manifest& target, Problems& problems) {
  const std::vector<std::string> tcp = tcpPortNames(target);
  if (tcp.empty())
    return reportLink(link, fmt::format("{} has no TCP port", link.target),
                      "a link carries only TCP; use depends_on instead", problems);
  const std::string known = fmt::format("{}", fmt::join(tcp, ", "));
  if (link.port.empty() && tcp.size() > 1)
    return reportLink(link, fmt::format("{} has several ports: {}", link.target, known),
                      fmt::format("name one, as in {{service: {}, port: {}}}", link.target, tcp[0]),
                      problems);
  const Port* port = target.findPort(link.port.empty() ? tcp[0] : link.port);
  if (port == nullptr || port->udp)
    reportLink(link, fmt::format("{} has no TCP port \"{}\"", link.target, printable(link.port)),
               spellingHint(link.port, tcp, "it has " + known), problems);
}

void checkChosenPort(const Inventory& inventory, const Manifest& client, const ServiceLink& link,
                     Problems& problems) {
  if (!link.local_port) return;
  const auto report = [&](const std::string& text) {
    reportLink(link, fmt::format("local_port {} {}", *link.local_port, text), "choose another",
               problems);
  };
  for (const ServiceLink& other : client.links)
    if (other.name < link.name && other.local_port == link.local_port)
      report("is also that of connect." + other.name);
  for (const Port& port : client.ports)
    if (!port.udp && (client.hasPrivateNetwork()
                          ? client.container->inside_ports.contains(port.name) &&
                                client.container->inside_ports.at(port.name) == *link.local_port
                          : port.fixed == link.local_port))
      report("is also the service's own port " + port.name);
  if (!client.hasPrivateNetwork() && inventory.ports.contains(*link.local_port))
    report(fmt::format("lies in the pool for auto ports, {}-{}", inventory.ports.first,
                       inventory.ports.last));
}

// No move and no failover may be able to separate the two.
void checkSharesHosts(const Inventory& inventory, const Manifest& client, const ServiceLink& link,
                      Problems& problems) {
  const Manifest& target = *inventory.findService(link.target);
  const std::vector<HostName> hosts = eligibleHosts(inventory, target);
  std::vector<HostName> apart = eligibleHosts(inventory, client);
  if (hosts.size() == 1 || (!target.place.count && !link.instance))
    for (const HostName& host : hosts) std::erase(apart, host);
  if (apart.empty()) return;
  reportLink(
      link,
      fmt::format("the port of {0} listens only on loopback, and {1} may run without {0} on {2}",
                  link.target, client.service, foldNames(apart)),
      "give both the same `place.hosts`, or remove `local` from that port", problems);
}

void checkPreference(const Manifest& client, const ServiceLink& link, const Manifest& target,
                     Problems& problems) {
  if (link.prefer.empty()) return;
  if (link.instance || target.isReplicaSet())
    return reportLink(link,
                      fmt::format("`prefer` has no choice, because the link leads to {}",
                                  link.instance ? "one instance" : "a primary"),
                      "remove prefer", problems);
  for (const Manifest* end : {&client, &target})
    if (end->place.spread != link.prefer)
      reportLink(link,
                 fmt::format("`prefer: {0}` needs `spread: {0}` in the place of {1}",
                             printable(link.prefer), end->service),
                 "add that, or remove prefer", problems);
}

}  // namespace

std::vector<ServiceLink> readLinks(const Node& node, Problems& problems) {
  std::vector<ServiceLink> links;
  if (!MapReader(node, "service:connect", problems).ok()) return links;
  if (node.members().size() > kMaxLinks) {
    problems.add(node.where(), fmt::format("connect: more than {} links", kMaxLinks), "name fewer");
    return links;
  }
  for (const Node::Member& member : node.members()) {
    if (!isPartName(member.key) || member.key.size() > 32)
      problems.add(member.where,
                   fmt::format("connect: \"{}\" is not a link's name", printable(member.key)),
                   "use letters, digits, '_' and '-', at most 32");
    else if (auto link = readServiceLink(member, problems))
      links.push_back(std::move(*link));
  }
  std::sort(links.begin(), links.end(),
            [](const ServiceLink& a, const ServiceLink& b) { return a.name < b.name; });
  return links;
}

void checkLinkTargets(const Inventory& inventory, const Manifest& manifest, bool services_read,
                      Problems& problems, Problems& warnings) {
  for (const ServiceLink& link : manifest.links) {
    checkChosenPort(inventory, manifest, link, problems);
    const Manifest* target = inventory.findService(link.target);
    // The platform's files do not say which services a team has. A plan checks that.
    const bool is_trusted = manifest.team.empty() && inventory.teamOf(link.target) != nullptr;
    if (target == nullptr && (!services_read || is_trusted)) continue;
    if (target == nullptr) {
      std::vector<std::string> services;
      for (const auto& [name, other] : inventory.services) services.push_back(name.str());
      reportLink(link, fmt::format("there is no service \"{}\"", link.target),
                 spellingHint(link.target.str(), services, "add its manifest to services/"),
                 problems);
      continue;
    }
    checkTargetPort(link, *target, problems);
    checkPreference(manifest, link, *target, problems);
    if (leadsToLocalPort(inventory, link)) checkSharesHosts(inventory, manifest, link, problems);
    const int count = instanceCount(inventory, *target);
    if (!link.instance && target->isReplicaSet() && leadsToLocalPort(inventory, link))
      reportLink(link, fmt::format("the primary of {} may be on another host", link.target),
                 "link to a port that is not `local`", problems);
    if (!link.instance && target->stateful && !target->isReplicaSet() && count > 1)
      reportLink(link,
                 fmt::format("{} is stateful, and balancing over its {} instances would fork its "
                             "data",
                             link.target, count),
                 fmt::format("name one, as in {{service: {}, instance: 0}}, or give it `primary`",
                             link.target),
                 problems);
    // Only a warning, because the numbers of instances may have gaps.
    if (link.instance && *link.instance >= count)
      reportLink(link,
                 fmt::format("instance {} may not exist, because the count of {} is {}",
                             *link.instance, link.target, count),
                 fmt::format("see 'clusterctl status {}'", link.target), warnings);
  }
}

}  // namespace cctl
