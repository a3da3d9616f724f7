// The part of Consul's HTTP API that service discovery clients read (docs/consul.md). A host is a
// node, an endpoint is a service instance with one check, and the cluster is the only datacenter.
#include <algorithm>
#include <nlohmann/json.hpp>

#include "serve/api/consul_query.h"
#include "serve/api/handlers.h"

namespace cctl::serve {
namespace {

constexpr Millis kConsulGap{20};  // the least time between two evaluations of a blocking query

// The cluster as one query sees it.
class Catalog {
 public:
  Catalog(const ClusterSnapshot& snapshot, const ConsulQuery& query)
      : snapshot_(snapshot), inventory_(*snapshot.inventory), query_(query) {}

  Json nodes() const {
    Json list = Json::array();
    for (const auto& [name, host] : snapshot_.hosts)
      if (isSelected(name)) list.push_back(node(name, host->address));
    return list;
  }

  Json services() const {
    Json map = Json::object();
    for (const auto& [name, view] : snapshot_.services)
      if (!selectedEndpoints(name).empty()) map[name.str()] = tagsOf(name);
    return map;
  }

  Json service(const ServiceName& name) const {
    Json list = Json::array();
    for (const Endpoint* endpoint : selectedEndpoints(name)) {
      Json entry = node(endpoint->host, endpoint->address);
      entry["NodeMeta"] = entry.at("Meta");
      entry.erase("Meta");
      const Json instance = serviceInstance(*endpoint);
      for (const auto& member : instance.items())
        entry[member.key() == "Service" ? "ServiceName" : "Service" + member.key()] =
            member.value();
      list.push_back(std::move(entry));
    }
    return list;
  }

  Json health(const ServiceName& name) const {
    Json list = Json::array();
    for (const Endpoint* endpoint : selectedEndpoints(name))
      if (!query_.passing || endpoint->state == EndpointState::kReady)
        list.push_back({{"Node", node(endpoint->host, endpoint->address)},
                        {"Service", serviceInstance(*endpoint)},
                        {"Checks", Json::array({check(*endpoint)})}});
    return list;
  }

  Json checks(const std::string& state) const {
    Json list = Json::array();
    for (const auto& [name, view] : snapshot_.services)
      for (const Endpoint* endpoint : selectedEndpoints(name))
        if (state == "any" || state == checkStatus(*endpoint)) list.push_back(check(*endpoint));
    return list;
  }

 private:
  static const char* checkStatus(const Endpoint& endpoint) {
    return endpoint.state == EndpointState::kReady ? "passing" : "critical";
  }

  // Consul has one port per instance.
  static int mainPort(const Endpoint& endpoint) {
    for (const char* name : {"main", "http"})
      if (endpoint.ports.contains(name)) return endpoint.ports.at(name);
    return endpoint.ports.empty() ? 0 : endpoint.ports.begin()->second;
  }

  // It has the port, because some clients notice a new generation only by a change in the checks.
  static std::string serviceId(const Endpoint& endpoint) {
    return fmt::format("{}-{}-{}", endpoint.instance.service, endpoint.instance.index,
                       mainPort(endpoint));
  }

  std::map<std::string, std::string> labelsOf(const HostName& name) const {
    const Host* host = inventory_.findHost(name);
    return host != nullptr ? host->labels : std::map<std::string, std::string>();
  }

  std::vector<std::string> tagsOf(const ServiceName& name) const {
    const Manifest* manifest = inventory_.findService(name);
    return manifest != nullptr ? manifest->tags : std::vector<std::string>();
  }

  bool isSelected(const HostName& host) const {
    if (query_.node_meta.empty()) return true;
    const auto labels = labelsOf(host);
    return std::includes(labels.begin(), labels.end(), query_.node_meta.begin(),
                         query_.node_meta.end());
  }

  std::vector<const Endpoint*> selectedEndpoints(const ServiceName& name) const {
    const auto found = snapshot_.services.find(name);
    if (found == snapshot_.services.end()) return {};
    std::vector<std::string> tags = tagsOf(name);
    for (std::string& tag : tags) tag = http::lowerCase(tag);
    for (const std::string& tag : query_.tags)
      if (std::find(tags.begin(), tags.end(), tag) == tags.end()) return {};
    std::vector<const Endpoint*> selected;
    for (const Endpoint& endpoint : found->second->endpoints.endpoints)
      if (isSelected(endpoint.host)) selected.push_back(&endpoint);
    return selected;
  }

  Json node(const HostName& name, const std::string& address) const {
    return {{"ID", name.str()},
            {"Node", name.str()},
            {"Address", address},
            {"Datacenter", inventory_.cluster},
            {"TaggedAddresses", Json::object()},
            {"Meta", labelsOf(name)}};
  }

  Json serviceInstance(const Endpoint& endpoint) const {
    Json meta = {{"version", endpoint.version.str()}, {"instance", endpoint.instance.text()}};
    for (const auto& [name, port] : endpoint.ports) meta["port_" + name] = std::to_string(port);
    return {{"ID", serviceId(endpoint)},
            {"Service", endpoint.instance.service.str()},
            {"Tags", tagsOf(endpoint.instance.service)},
            {"Address", endpoint.address},
            {"Port", mainPort(endpoint)},
            {"Meta", meta},
            {"Weights", {{"Passing", 1}, {"Warning", 1}}}};
  }

  Json check(const Endpoint& endpoint) const {
    return {{"Node", endpoint.host.str()},
            {"CheckID", "service:" + serviceId(endpoint)},
            {"Name", "clusterctl endpoint"},
            {"Status", checkStatus(endpoint)},
            {"Notes", ""},
            {"Output", endpointStateName(endpoint.state)},
            {"ServiceID", serviceId(endpoint)},
            {"ServiceName", endpoint.instance.service.str()},
            {"ServiceTags", tagsOf(endpoint.instance.service)}};
  }

  const ClusterSnapshot& snapshot_;
  const Inventory& inventory_;
  const ConsulQuery& query_;
};

// Consul compares names without regard to case, and those of services are in lower case.
ServiceName requestedService(const Call& call) {
  return ServiceName(http::lowerCase(call.captures[0]));
}

// Waits until the feed has an entry after `position`. False if the request ends first.
bool awaitFeedEntry(const Call& call, uint64_t position, Deadline deadline) {
  while (pauseFor(kConsulGap, call.gone) && !deadline.passed()) {
    const auto changed = call.api.feed.next();
    if (call.api.feed.end() != position) return true;
    awaitToken(*changed, deadline, call.gone);
  }
  return false;
}

// Blocks while the client's index is the current one. Any other index, such as that of another
// master, gets an answer at once. The registry's quorum stands for Consul's leader.
Answer blockingQuery(const Call& call, const std::function<Json(const Catalog&)>& select) {
  CCTL_TRY(const ConsulQuery query, parseConsulQuery(call.request.target));
  const ClusterModel& model = call.api.cluster.model();
  CCTL_CHECK(requireLoaded(*model.snapshot()));
  if (const std::string cluster = model.inventory()->cluster;
      !query.datacenter.empty() && query.datacenter != cluster)
    return fail(Code::kNotFound, "there is no datacenter \"{}\"; this one is \"{}\"",
                query.datacenter, cluster);
  const std::string& target = call.request.target;
  const std::string key = dumpJson(Json::array(
      {target.substr(0, target.find('?')), query.passing, query.tags, query.node_meta}));
  const Deadline deadline = Deadline::in(query.wait);
  for (;;) {
    const uint64_t position = call.api.feed.end();
    const std::optional<Millis> outage = call.api.quorum_outage.age();
    // Clients recognize Consul's status and its first words.
    if (outage && !(query.max_stale && *outage <= *query.max_stale))
      return errorResponse(500,
                           "No cluster leader: the registry has no quorum; the parameter stale "
                           "allows the last known answer");
    auto [index, body] = call.api.consul_index.answer(
        key, [&] { return dumpJson(select(Catalog(*model.snapshot(), query))); });
    const bool again =
        query.index == std::to_string(index) && awaitFeedEntry(call, position, deadline);
    if (!call.isStillAuthorized()) return errorResponse(401, "the token was revoked");
    if (again) continue;
    return http::Response{
        200,
        {{"Content-Type", "application/json"},
         {"X-Consul-Index", std::to_string(index)},
         {"X-Consul-KnownLeader", outage ? "false" : "true"},
         {"X-Consul-LastContact", std::to_string(outage.value_or(Millis(0)).count())}},
        std::move(body)};
  }
}

}  // namespace

Answer getConsulAgent(const Call& call) {
  const ClusterModel& model = call.api.cluster.model();
  const std::string name = model.master().name;
  return jsonResponse(
      {{"Config",
        {{"Datacenter", model.inventory()->cluster}, {"NodeName", name}, {"Server", true}}},
       {"Member", {{"Name", name}}},
       {"Meta", Json::object()}});
}

Answer getConsulLeader(const Call& call) {
  const MasterView master = call.api.cluster.model().master();
  return jsonResponse(master.has_quorum ? master.leader : "");
}

Answer getConsulDatacenters(const Call& call) {
  return jsonResponse(Json::array({call.api.cluster.model().inventory()->cluster}));
}

Answer getConsulNodes(const Call& call) { return blockingQuery(call, &Catalog::nodes); }

Answer getConsulServices(const Call& call) { return blockingQuery(call, &Catalog::services); }

Answer getConsulService(const Call& call) {
  return blockingQuery(
      call, [&](const Catalog& catalog) { return catalog.service(requestedService(call)); });
}

Answer getConsulServiceHealth(const Call& call) {
  return blockingQuery(
      call, [&](const Catalog& catalog) { return catalog.health(requestedService(call)); });
}

Answer getConsulChecks(const Call& call) {
  const std::string& state = call.captures[0];
  if (state != "any" && state != "passing" && state != "warning" && state != "critical")
    return fail(Code::kUsage, "the state must be any, passing, warning or critical");
  return blockingQuery(call, [&](const Catalog& catalog) { return catalog.checks(state); });
}

}  // namespace cctl::serve
