// The hosts as placement sees them: their state, their size, and what their instances reserve.
#pragma once

#include <cstdint>
#include <map>
#include <unordered_map>
#include <vector>

#include "model/config/dependency_graph.h"
#include "model/place/host_size.h"
#include "model/place/placement.h"

namespace cctl {

struct FixedPort {
  uint16_t number = 0;
  bool udp = false;
  friend auto operator<=>(const FixedPort&, const FixedPort&) = default;
};

// What one instance of a service reserves on its host.
struct Footprint {
  uint64_t memory = 0;  // `limits.reserve`, or else `limits.memory`, in bytes; 0: neither
  uint64_t cpu = 0;     // `limits.cpu` in thousandths of a CPU; 0: no limit
  std::vector<FixedPort> ports{};
  // All of `ports` are those of links, which the instances of a service on one host share.
  bool shares_ports = false;
  bool is_promised = false;          // `limits.reserve` is written
  std::vector<ServiceName> apart{};  // `place.apart`

  bool hasLimit() const { return memory > 0 || cpu > 0; }
};
using Footprints = std::map<ServiceName, Footprint>;

Footprint footprintOf(const Manifest& manifest);
Footprints footprintsOf(const ServiceMap& services);
// Of a service that may run with either manifest: the higher limits, and the ports of both.
Footprint combined(Footprint one, const Footprint& other);

// The sum of the footprints on one host.
struct Reserved {
  int instances = 0;
  uint64_t memory = 0;
  uint64_t cpu = 0;
  int without_memory_limit = 0;  // instances
  int without_cpu_limit = 0;
  int promised = 0;  // instances with a written `limits.reserve`

  // A negative `count` subtracts.
  void add(const Footprint& footprint, int count);
};

struct HostCondition {
  bool is_drained = false;
  bool is_down = false;
  bool is_silent = false;  // it did not answer when it was asked for its size
  HostSize size{};
  friend bool operator==(const HostCondition&, const HostCondition&) = default;
};

struct OccupiedHost {
  HostCondition condition{};
  Reserved reserved{};
  std::multimap<FixedPort, InstanceId> ports{};
  std::map<ServiceName, int> instances{};  // has no zeros

  int countOf(const ServiceName& service) const;
  bool isOvercommitted() const {
    return condition.size.memory > 0 && reserved.memory > condition.size.memory;
  }
};

// A host that it was not told about is open, empty, and of unknown size. References to a host stay
// valid while instances are added and removed.
class Occupancy {
 public:
  Occupancy() = default;
  // A service without a footprint reserves nothing.
  Occupancy(const Footprints& footprints, const Placements& placements);

  HostCondition& conditionOf(const HostName& host) { return hosts_[host].condition; }
  // An instance that is added to a host twice reserves once, and must be removed twice. Several
  // sources can therefore report it.
  void add(const Placed& placed);
  void remove(const Placed& placed);
  void move(const Move& move);

  const OccupiedHost& host(const HostName& name) const;
  const Footprint& footprint(const ServiceName& service) const;
  Placement placement(const ServiceName& service) const;
  // The services whose `place.apart` names this one.
  const std::vector<ServiceName>& avoidedBy(const ServiceName& service) const;
  // The services that have instances, sorted by name.
  std::vector<ServiceName> services() const;

 private:
  struct Service {
    Footprint footprint{};
    std::map<Placed, int> times_added{};
    std::vector<ServiceName> avoided_by{};
  };

  std::unordered_map<HostName, OccupiedHost> hosts_;
  std::unordered_map<ServiceName, Service> services_;
};

}  // namespace cctl
