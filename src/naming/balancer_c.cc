// The C functions around Balancer. Its only exception, std::bad_alloc, must not pass through C.
#include "clusterctl/balancer_c.h"

#include <chrono>
#include <new>
#include <string>
#include <vector>

#include "clusterctl/balancer.h"

struct clusterctl_balancer {
  clusterctl::Balancer balancer;
};

struct clusterctl_call {
  clusterctl::Balancer::Call call;
  // The endpoint of the latest attempt. Its strings belong to `call`.
  clusterctl_endpoint endpoint{};
  std::vector<clusterctl_port> ports{};
};

namespace {

clusterctl::BalancerOptions fromC(const clusterctl_balancer_options& given) {
  using std::chrono::milliseconds;
  clusterctl::BalancerOptions options;
  if (given.avoid_first_ms != 0) options.avoid_first = milliseconds(given.avoid_first_ms);
  if (given.avoid_most_ms != 0) options.avoid_most = milliseconds(given.avoid_most_ms);
  options.seed = given.seed;
  if (given.clock_ms != nullptr) {
    options.clock = [given] {
      return std::chrono::steady_clock::time_point(
          milliseconds(given.clock_ms(given.clock_context)));
    };
  }
  return options;
}

std::string fromC(const char* text) { return text == nullptr ? "" : text; }

clusterctl::Endpoint fromC(const clusterctl_endpoint& given) {
  clusterctl::Endpoint endpoint;
  endpoint.instance = fromC(given.instance);
  endpoint.host = fromC(given.host);
  endpoint.address = fromC(given.address);
  endpoint.version = fromC(given.version);
  if (given.state == CLUSTERCTL_READY) endpoint.state = clusterctl::EndpointState::kReady;
  for (size_t i = 0; i < given.port_count; ++i)
    endpoint.ports[fromC(given.ports[i].name)] = given.ports[i].port;
  return endpoint;
}

}  // namespace

clusterctl_balancer* clusterctl_balancer_open(const clusterctl_balancer_options* options) {
  try {
    return new clusterctl_balancer{
        clusterctl::Balancer(options == nullptr ? clusterctl::BalancerOptions() : fromC(*options))};
  } catch (const std::bad_alloc&) {
    return nullptr;
  }
}

void clusterctl_balancer_close(clusterctl_balancer* balancer) { delete balancer; }

int clusterctl_balancer_update(clusterctl_balancer* balancer, const clusterctl_endpoint* endpoints,
                               size_t count) {
  try {
    std::vector<clusterctl::Endpoint> list;
    for (size_t i = 0; i < count; ++i) list.push_back(fromC(endpoints[i]));
    balancer->balancer.update(list);
    return 0;
  } catch (const std::bad_alloc&) {
    return -1;
  }
}

clusterctl_call* clusterctl_call_open(clusterctl_balancer* balancer) {
  try {
    return new clusterctl_call{balancer->balancer.newCall()};
  } catch (const std::bad_alloc&) {
    return nullptr;
  }
}

const clusterctl_endpoint* clusterctl_call_next(clusterctl_call* call) {
  if (call == nullptr) return nullptr;
  try {
    const clusterctl::Endpoint* next = call->call.next();
    if (next == nullptr) return nullptr;
    call->ports.clear();
    for (const auto& [name, port] : next->ports) call->ports.push_back({name.c_str(), port});
    call->endpoint = {next->instance.c_str(), next->host.c_str(), next->address.c_str(),
                      next->version.c_str(),  CLUSTERCTL_READY,   call->ports.data(),
                      call->ports.size()};
    return &call->endpoint;
  } catch (const std::bad_alloc&) {
    return nullptr;
  }
}

void clusterctl_call_report(clusterctl_call* call, int succeeded) {
  if (call != nullptr) call->call.report(succeeded != 0);
}

void clusterctl_call_close(clusterctl_call* call) { delete call; }
