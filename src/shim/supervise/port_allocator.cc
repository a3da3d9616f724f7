#include "shim/supervise/port_allocator.h"

#include <algorithm>

namespace cctl::shim {

ReservedPorts PortAllocator::reservedPorts(const protocol::AllocateRequest& request) const {
  ReservedPorts reserved;
  reserved.avoid.insert(request.avoid.begin(), request.avoid.end());
  std::set<int> needed;  // by what runs, is about to, or comes back when its successor fails
  for (const InstanceRecord& record : platform_.storage.state().instances) {
    int previous = 0;
    for (const GenerationRecord& generation : record.generations)
      if (generation.generation < record.current) previous = generation.generation;
    for (const GenerationRecord& generation : record.generations) {
      const bool own = record.ref == request.instance;
      const bool in_use = generations_.isInUse(record, generation);
      for (const auto& [name, port] : generation.ports) {
        (own ? reserved.own : reserved.others).insert(port);
        const bool comes_back = generation.generation == previous && !own;
        (in_use || comes_back ? needed : reserved.spare).insert(port);
        if (!own && in_use) reserved.in_use.emplace(port, instanceName(record.ref));
      }
      for (const protocol::Link& link : generation.links) reserved.avoid.insert(link.local_port);
    }
  }
  for (const int port : needed) reserved.spare.erase(port);
  return reserved;
}

Result<std::map<std::string, int>> PortAllocator::allocate(
    const protocol::AllocateRequest& request) {
  std::vector<protocol::PortWish> others;
  std::map<std::string, int> shared;
  for (const protocol::PortWish& wish : request.ports) {
    const int bound =
        wish.socket ? platform_.sockets.portOf({request.instance, wish.name}).value_or(0) : 0;
    const bool avoided =
        std::find(request.avoid.begin(), request.avoid.end(), bound) != request.avoid.end();
    const bool of_pool = request.pool_low <= bound && bound <= request.pool_high;
    if (bound != 0 && !avoided && (wish.fixed == 0 ? of_pool : wish.fixed == bound))
      shared[wish.name] = bound;
    else
      others.push_back(wish);
  }
  CCTL_TRY(auto ports,
           chooser_.choose(others, {request.pool_low, request.pool_high}, reservedPorts(request)));
  for (const protocol::PortWish& wish : others)
    if (wish.socket)
      CCTL_CHECK(platform_.sockets.bind({request.instance, wish.name}, ports.at(wish.name)));
  ports.insert(shared.begin(), shared.end());
  return ports;
}

Result<int> PortAllocator::chooseForLink(PortPool pool) {
  CCTL_TRY(const auto ports, chooser_.choose({{"link"}}, pool, reservedPorts({})));
  return ports.begin()->second;
}

}  // namespace cctl::shim
