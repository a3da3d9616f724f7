// The part of Consul's HTTP API that service discovery clients read, from the master's model.
#include <algorithm>
#include <nlohmann/json.hpp>

#include "model/core/primary.h"
#include "ops/serving/replica_members.h"
#include "serve/api/handlers.h"
#include "serve/consul/catalog.h"

namespace cctl::serve {
namespace {

constexpr Millis kConsulGap{20};  // the least time between two evaluations of a blocking query

class ModelCatalog final : public CatalogSource {
 public:
  explicit ModelCatalog(std::shared_ptr<const ClusterSnapshot> snapshot)
      : snapshot_(std::move(snapshot)), inventory_(*snapshot_->inventory) {}

  std::string datacenter() const override { return inventory_.cluster; }

  const ConsulNames& names() const override {
    static const ConsulNames kNone;
    return inventory_.consul ? inventory_.consul->names : kNone;
  }

  std::map<HostName, std::string> addresses() const override {
    std::map<HostName, std::string> all;
    for (const auto& [name, host] : snapshot_->hosts) all[name] = host->address;
    return all;
  }

  std::map<std::string, std::string> labelsOf(const HostName& name) const override {
    const Host* host = inventory_.findHost(name);
    return host != nullptr ? host->labels : std::map<std::string, std::string>();
  }

  std::vector<ServiceName> services() const override {
    std::vector<ServiceName> all;
    all.reserve(snapshot_->services.size());
    for (const auto& [name, view] : snapshot_->services) all.push_back(name);
    return all;
  }

  std::vector<std::string> tagsOf(const ServiceName& name) const override {
    const Manifest* manifest = inventory_.findService(name);
    return manifest != nullptr ? manifest->tags : std::vector<std::string>();
  }

  CatalogMembers membersOf(const ServiceName& name) const override {
    const auto found = snapshot_->services.find(name);
    if (found == snapshot_->services.end()) return {};
    const std::vector<Endpoint>& endpoints = found->second->endpoints.endpoints;
    CatalogMembers members;
    for (const Endpoint& endpoint : endpoints) members.push_back({endpoint});
    if (primaryProbeOf(endpoints).empty()) return members;
    // The last report of an unheard host counts only without a rival.
    std::vector<size_t> primaries = findPrimaries(endpoints, /*trusts_unheard=*/false);
    if (primaries.empty()) primaries = findPrimaries(endpoints, /*trusts_unheard=*/true);
    if (primaries.size() == 1) members[primaries.front()].is_primary = true;
    return members;
  }

 private:
  std::vector<size_t> findPrimaries(const std::vector<Endpoint>& endpoints,
                                    bool trusts_unheard) const {
    std::vector<const protocol::InstanceStatus*> reports(endpoints.size());
    for (size_t i = 0; i < endpoints.size(); ++i) {
      const auto host = snapshot_->hosts.find(endpoints[i].host);
      if (host == snapshot_->hosts.end() || host->second->state == HostState::kDown ||
          (host->second->state != HostState::kUp && !trusts_unheard))
        continue;
      for (const protocol::InstanceStatus& status : host->second->instances)
        if (status.current && status.service == endpoints[i].instance.service.str() &&
            status.index == endpoints[i].instance.index)
          reports[i] = &status;
    }
    return ops::findPrimaries(reports);
  }

  const std::shared_ptr<const ClusterSnapshot> snapshot_;
  const Inventory& inventory_;
};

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
  const std::string key = consulQueryKey(call.request.target, query);
  const Deadline deadline = Deadline::in(query.wait);
  for (;;) {
    const uint64_t position = call.api.feed.end();
    const std::optional<Millis> outage = call.api.quorum_outage.age();
    // Clients recognize Consul's status and its first words.
    if (outage && !(query.max_stale && *outage <= *query.max_stale))
      return errorResponse(500,
                           "No cluster leader: the registry has no quorum; the parameter stale "
                           "allows the last known answer");
    auto [index, body] = call.api.consul_index.answer(key, [&] {
      const ModelCatalog source(model.snapshot());
      return dumpJson(select(Catalog(source, query, Catalog::Listing::kAll)));
    });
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
  return jsonResponse(
      consulAgentJson(model.inventory()->cluster, model.master().name, /*is_server=*/true));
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
  return blockingQuery(call,
                       [&](const Catalog& catalog) { return catalog.service(call.captures[0]); });
}

Answer getConsulServiceHealth(const Call& call) {
  return blockingQuery(call,
                       [&](const Catalog& catalog) { return catalog.health(call.captures[0]); });
}

Answer getConsulChecks(const Call& call) {
  const std::string& state = call.captures[0];
  CCTL_CHECK(checkConsulState(state));
  return blockingQuery(call, [&](const Catalog& catalog) { return catalog.checksIn(state); });
}

}  // namespace cctl::serve
