// Connects to a port of a service through SSH, wherever the service runs now. It reads the hosts'
// copies of the endpoints, so it needs no quorum.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <set>

#include "model/core/endpoint.h"
#include "ops/fleet/host_pool.h"
#include "protocol/links.h"

namespace cctl::ops {

struct ServicePort {
  ServiceName service;
  std::optional<int> index{};
  std::string port{};       // its name
  bool is_local = false;    // it listens only on loopback
  bool is_primary = false;  // of a replica set, in place of `index`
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
    std::shared_ptr<const CancelToken> deposed{};  // see PrimaryFollower
  };
  // It stays on one host for as long as that has a ready endpoint.
  [[nodiscard]] Result<Dialed> dial() { return dial(target_.index); }
  [[nodiscard]] Result<Dialed> dial(std::optional<int> index);
  // As a link on one of the hosts sees it. kRefused without one.
  [[nodiscard]] Result<int> findPrimary();

 private:
  [[nodiscard]] Result<std::shared_ptr<HostConnection>> sessionTo(const HostName& host);
  [[nodiscard]] Result<std::vector<Endpoint>> findCandidates(std::optional<int> index);
  std::vector<HostName> hostsToAsk();
  [[nodiscard]] Result<protocol::PrimaryReply> askForPrimary(const HostName& host);
  [[nodiscard]] Result<Dialed> dialEndpoint(const Endpoint& endpoint);

  HostPool& hosts_;
  const ServicePort target_;
  std::mutex mutex_;  // guards what follows
  std::map<HostName, std::shared_ptr<HostConnection>> sessions_;
  std::map<HostName, std::mutex> logins_;
  HostName current_;
  std::set<HostName> failed_;  // are asked last
};

}  // namespace cctl::ops
