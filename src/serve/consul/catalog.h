// The cluster in the terms of Consul's API (docs/consul.md), for masters and agents. A host is a
// node, an endpoint is a service instance with one check, and the cluster is the only datacenter.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "base/json.h"
#include "model/config/consul.h"
#include "model/core/endpoint.h"
#include "serve/consul/consul_query.h"

namespace cctl::serve {

struct CatalogMember {
  Endpoint endpoint;
  bool is_primary = false;  // of a replica set
};
using CatalogMembers = std::vector<CatalogMember>;

// What a master or an agent knows.
class CatalogSource {
 public:
  virtual ~CatalogSource() = default;
  virtual std::string datacenter() const = 0;
  virtual const ConsulNames& names() const = 0;
  virtual std::map<HostName, std::string> addresses() const = 0;  // of all hosts
  virtual std::map<std::string, std::string> labelsOf(const HostName& host) const = 0;
  virtual std::vector<ServiceName> services() const = 0;
  virtual std::vector<std::string> tagsOf(const ServiceName& service) const = 0;
  virtual CatalogMembers membersOf(const ServiceName& service) const = 0;
};

// Consul compares names without regard to case.
ConsulTarget resolveConsulName(const ConsulNames& names, const std::string& name);

// The name of the port that Consul's clients get, or "" if there is none.
template <typename Ports>
std::string consulPortName(const ConsulTarget& target, const Ports& ports) {
  if (!target.port.empty()) return ports.contains(target.port) ? target.port : "";
  for (const char* name : {"main", "http"})
    if (ports.contains(name)) return name;
  return ports.empty() ? "" : ports.begin()->first;
}

// The answers to one query.
class Catalog {
 public:
  enum class Listing {
    kAll,
    // Only what a client may connect to, because many clients ignore checks and tags. Of a replica
    // set, that is the primary, unless the query has the tag `replica`.
    kUsable,
  };
  // Both must outlive it.
  Catalog(const CatalogSource& source, const ConsulQuery& query, Listing listing)
      : source_(source), query_(query), listing_(listing) {}

  Json nodes() const;
  Json services() const;
  Json service(const std::string& name) const;
  Json health(const std::string& name) const;
  Json checksOf(const std::string& name) const;
  Json checksIn(const std::string& state) const;

 private:
  struct Instance {
    std::string name;
    Endpoint endpoint;
    int port = 0;
    std::vector<std::string> tags{};

    // It has the port, because some clients notice a new generation only by a change in the checks.
    std::string id() const { return fmt::format("{}-{}-{}", name, endpoint.instance.index, port); }
    const char* status() const {
      return endpoint.state == EndpointState::kReady ? "passing" : "critical";
    }
    Json serviceJson() const;
    Json checkJson() const;
  };

  std::vector<Instance> instancesOf(const std::string& name) const;
  std::vector<Instance> lookUp(const std::string& name) const;
  bool isSelected(const HostName& host) const;
  Json node(const HostName& name, const std::string& address) const;

  const CatalogSource& source_;
  const ConsulQuery& query_;
  const Listing listing_;
};

// kUsage unless it is a state of Consul's checks, or "any".
[[nodiscard]] Result<void> checkConsulState(const std::string& state);

// The same for all requests that have the same answer.
std::string consulQueryKey(const std::string& target, const ConsulQuery& query);

Json consulAgentJson(const std::string& datacenter, const std::string& node, bool is_server);

}  // namespace cctl::serve
