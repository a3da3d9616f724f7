#include "serve/consul/catalog.h"

#include <algorithm>
#include <nlohmann/json.hpp>

#include "http/message.h"

namespace cctl::serve {
namespace {

constexpr char kPrimaryTag[] = "primary";
constexpr char kReplicaTag[] = "replica";

bool hasAllTags(const std::vector<std::string>& tags, const std::set<std::string>& wanted) {
  return std::ranges::all_of(wanted, [&](const std::string& one) {
    return std::ranges::count(tags, one, http::lowerCase) > 0;
  });
}

}  // namespace

ConsulTarget resolveConsulName(const ConsulNames& names, const std::string& name) {
  const std::string lower = http::lowerCase(name);
  const auto found = names.find(lower);
  return found != names.end() ? found->second : ConsulTarget{ServiceName(lower)};
}

Json Catalog::nodes() const {
  Json list = Json::array();
  for (const auto& [name, address] : source_.addresses())
    if (isSelected(name)) list.push_back(node(name, address));
  return list;
}

// A further name has no tags here, or else a proxy would find the same route twice.
Json Catalog::services() const {
  Json map = Json::object();
  for (const auto& [name, target] : source_.names())
    if (!instancesOf(name).empty()) map[name] = Json::array();
  for (const ServiceName& name : source_.services()) {
    const std::vector<Instance> instances = instancesOf(name.str());
    if (instances.empty()) continue;
    std::vector<std::string> tags = source_.tagsOf(name);
    if (!instances.front().endpoint.primary_probe.empty())
      tags.insert(tags.end(), {kPrimaryTag, kReplicaTag});
    map[name.str()] = tags;
  }
  return map;
}

Json Catalog::service(const std::string& name) const {
  Json list = Json::array();
  for (const Instance& one : lookUp(name)) {
    Json entry = node(one.endpoint.host, one.endpoint.address);
    entry["NodeMeta"] = entry.at("Meta");
    entry.erase("Meta");
    const Json instance = one.serviceJson();
    for (const auto& member : instance.items())
      entry[member.key() == "Service" ? "ServiceName" : "Service" + member.key()] = member.value();
    list.push_back(std::move(entry));
  }
  return list;
}

Json Catalog::health(const std::string& name) const {
  Json list = Json::array();
  for (const Instance& one : lookUp(name))
    if (!query_.passing || one.endpoint.state == EndpointState::kReady)
      list.push_back({{"Node", node(one.endpoint.host, one.endpoint.address)},
                      {"Service", one.serviceJson()},
                      {"Checks", Json::array({one.checkJson()})}});
  return list;
}

Json Catalog::checksOf(const std::string& name) const {
  Json list = Json::array();
  for (const Instance& one : lookUp(name)) list.push_back(one.checkJson());
  return list;
}

Json Catalog::checksIn(const std::string& state) const {
  Json list = Json::array();
  for (const ServiceName& name : source_.services())
    for (const Instance& one : instancesOf(name.str()))
      if (state == "any" || state == one.status()) list.push_back(one.checkJson());
  return list;
}

// Those that match the query, in any role.
std::vector<Catalog::Instance> Catalog::instancesOf(const std::string& name) const {
  const ConsulTarget target = resolveConsulName(source_.names(), name);
  const std::vector<std::string> tags = source_.tagsOf(target.service);
  std::vector<Instance> instances;
  for (CatalogMember& member : source_.membersOf(target.service)) {
    Instance one{http::lowerCase(name), std::move(member.endpoint), 0, tags};
    Endpoint& endpoint = one.endpoint;
    const std::string port = consulPortName(target, endpoint.ports);
    if (!port.empty()) one.port = endpoint.ports.at(port);
    if (!endpoint.primary_probe.empty()) {
      std::erase(one.tags, member.is_primary ? kReplicaTag : kPrimaryTag);
      one.tags.emplace_back(member.is_primary ? kPrimaryTag : kReplicaTag);
    }
    // As for links, the primary's own answer counts, and not its published state.
    if (listing_ == Listing::kUsable && member.is_primary) endpoint.state = EndpointState::kReady;
    const bool is_listed = listing_ == Listing::kUsable
                               ? one.port != 0 && endpoint.state == EndpointState::kReady
                               : one.port != 0 || target.port.empty();
    if (is_listed && isSelected(endpoint.host) && hasAllTags(one.tags, query_.tags))
      instances.push_back(std::move(one));
  }
  return instances;
}

std::vector<Catalog::Instance> Catalog::lookUp(const std::string& name) const {
  std::vector<Instance> instances = instancesOf(name);
  if (listing_ == Listing::kUsable && !query_.tags.contains(kReplicaTag))
    std::erase_if(instances, [](const Instance& one) {
      return !one.endpoint.primary_probe.empty() && one.tags.back() == kReplicaTag;
    });
  return instances;
}

bool Catalog::isSelected(const HostName& host) const {
  return query_.node_meta.empty() ||
         std::ranges::includes(source_.labelsOf(host), query_.node_meta);
}

Json Catalog::node(const HostName& name, const std::string& address) const {
  return {{"ID", name.str()},
          {"Node", name.str()},
          {"Address", address},
          {"Datacenter", source_.datacenter()},
          {"TaggedAddresses", Json::object()},
          {"Meta", source_.labelsOf(name)}};
}

Json Catalog::Instance::serviceJson() const {
  Json meta = {{"version", endpoint.version.str()}, {"instance", endpoint.instance.text()}};
  for (const auto& [port_name, number] : endpoint.ports)
    meta["port_" + port_name] = std::to_string(number);
  return {{"ID", id()},
          {"Service", name},
          {"Tags", tags},
          {"Address", endpoint.address},
          {"Port", port},
          {"Meta", meta},
          {"Weights", {{"Passing", 1}, {"Warning", 1}}}};
}

Json Catalog::Instance::checkJson() const {
  return {{"Node", endpoint.host.str()},
          {"CheckID", "service:" + id()},
          {"Name", "clusterctl endpoint"},
          {"Status", status()},
          {"Notes", ""},
          {"Output", endpointStateName(endpoint.state)},
          {"ServiceID", id()},
          {"ServiceName", name},
          {"ServiceTags", tags}};
}

Result<void> checkConsulState(const std::string& state) {
  if (state == "any" || state == "passing" || state == "warning" || state == "critical") return {};
  return fail(Code::kUsage, "the state must be any, passing, warning or critical");
}

std::string consulQueryKey(const std::string& target, const ConsulQuery& query) {
  return dumpJson(Json::array(
      {target.substr(0, target.find('?')), query.passing, query.tags, query.node_meta}));
}

Json consulAgentJson(const std::string& datacenter, const std::string& node, bool is_server) {
  return {{"Config", {{"Datacenter", datacenter}, {"NodeName", node}, {"Server", is_server}}},
          {"Member", {{"Name", node}}},
          {"Meta", Json::object()}};
}

}  // namespace cctl::serve
