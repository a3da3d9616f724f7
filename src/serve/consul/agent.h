// Answers Consul's clients on one host (docs/consul.md). It only reads the host's endpoints: no
// request changes one, and it has no access to the registry.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>

#include "http/server.h"
#include "serve/consul/consul_index.h"
#include "serve/consul/local_naming.h"
#include "serve/consul/registration.h"
#include "serve/consul/waiting_room.h"

namespace cctl::serve {

// Thread-safe.
class ConsulAgent {
 public:
  using Log = std::function<void(const std::string&)>;

  // `naming` must outlive it.
  ConsulAgent(std::string host, ConsulAgentConfig config, LocalNaming& naming, Log log);

  // With its limits, and without a listener.
  static http::ServerOptions serverOptions();
  http::Response answer(const http::Request& request, const CancelToken& gone);

  void setConfig(ConsulAgentConfig config);
  // The last refusal of a registration, until that name is accepted. Empty if there is none.
  std::string lastRefusal() const;
  // From now on, no query blocks.
  void releaseQueries() { waiting_.close(); }

 private:
  using Path = std::vector<std::string>;  // below /v1/
  using Select = std::function<Json(const Catalog&)>;

  Result<http::Response> route(const http::Request& request, const CancelToken& gone);
  Result<http::Response> read(const Path& path, const http::Request& request,
                              const CancelToken& gone);
  Result<http::Response> write(const Path& path, const http::Request& request,
                               const CancelToken& gone);
  // `name` is that of the one service which `select` needs, or empty if it needs all.
  Result<http::Response> queryCatalog(const http::Request& request, const std::string& name,
                                      const Select& select, const CancelToken& gone);
  Result<http::Response> readKey(const std::string& target, const CancelToken& gone);
  Result<void> registerService(const std::string& body, const CancelToken& gone);
  Json registrations() const;
  std::shared_ptr<const ConsulAgentConfig> config() const;
  void logOnce(const std::string& line);

  const std::string host_;
  LocalNaming& naming_;
  const Log log_;
  ConsulIndex index_;
  WaitingRoom waiting_;
  Broadcast reconfigured_;

  mutable std::mutex mutex_;
  std::shared_ptr<const ConsulAgentConfig> config_;
  std::vector<Registration> registered_;  // oldest first
  std::string refused_name_;
  std::string refusal_;
  std::set<size_t> logged_;  // hashes of lines
  SteadyTime logged_since_{};
};

}  // namespace cctl::serve
