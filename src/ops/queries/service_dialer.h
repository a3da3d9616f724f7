// Connects to a port of a service through SSH, wherever the service runs now. It reads the hosts'
// copies of the endpoints, so it needs no quorum.
#pragma once

#include <map>
#include <memory>
#include <mutex>

#include "model/core/endpoint.h"
#include "ops/fleet/host_pool.h"

namespace cctl::ops {

struct ServicePort {
  ServiceName service;
  std::optional<int> index{};
  std::string port{};     // its name
  bool is_local = false;  // it listens only on loopback
};

// Thread-safe.
class ServiceDialer {
 public:
  // `hosts` must outlive it.
  ServiceDialer(HostPool& hosts, ServicePort target) : hosts_(hosts), target_(std::move(target)) {}

  struct Dialed {
    Endpoint endpoint;
    std::shared_ptr<HostConnection> host;  // carries the stream
    std::unique_ptr<ssh::Stream> stream;
  };
  // It stays on one host for as long as that has a ready endpoint.
  [[nodiscard]] Result<Dialed> dial();

 private:
  [[nodiscard]] Result<std::shared_ptr<HostConnection>> sessionTo(const HostName& host);
  [[nodiscard]] Result<std::vector<Endpoint>> findCandidates();
  [[nodiscard]] Result<Dialed> dialEndpoint(const Endpoint& endpoint);

  HostPool& hosts_;
  const ServicePort target_;
  std::mutex mutex_;  // guards what follows
  std::map<HostName, std::shared_ptr<HostConnection>> sessions_;
  HostName current_;
};

}  // namespace cctl::ops
