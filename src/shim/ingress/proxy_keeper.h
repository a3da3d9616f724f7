// Keeps HAProxy's files and its running process in line with the routes and the endpoints.
//
// Each round writes the files, checks a config with new routes, updates the process through its
// socket, and reloads it if it has other routes. A change during a round causes another round.
#pragma once

#include "shim/discovery/names.h"
#include "shim/host.h"
#include "shim/ingress/freeze_watch.h"
#include "shim/ingress/open_requests.h"
#include "shim/ingress/proxy_renewal.h"
#include "shim/ingress/proxy_update.h"
#include "shim/ingress/proxy_workers.h"
#include "shim/ingress/server_watch.h"
#include "shim/launch/command.h"
#include "shim/links/primaries.h"
#include "shim/links/reach_watch.h"
#include "shim/records/records.h"

namespace cctl::shim {

class ProxyKeeper {
 public:
  // The references must outlive it. `main_pid` returns HAProxy's PID, or 0. HAProxy can start
  // as soon as this returns.
  ProxyKeeper(Host& host, const Names& names, ReachWatch& reach, Primaries& primaries,
              Records& records, protocol::IngressTable table, protocol::IngressListener listener,
              std::function<int()> main_pid);

  ~ProxyKeeper();

  void setTable(protocol::IngressTable table, protocol::IngressListener listener);
  void onEndpoints(const std::string& service);

  bool isBusy() const { return busy_until_.has_value(); }
  const std::string& problem() const { return problem_; }
  std::map<std::string, std::string> flaws() const;  // see flawsOfProxy()
  protocol::TrafficReply traffic(const protocol::TrafficRequest& request) const;
  void renew(const std::vector<std::string>& addresses);
  // See ServerHistory::discount().
  void discount(const std::string& address, int status) { traffic_.discount(address, status); }
  // Calls `done` once the counters have been read again, or the proxy has failed to answer.
  void whenCounted(std::function<void()> done);
  // A rollout treats the proxy as a view of each service with a route.
  void addStaleness(const std::string& service, protocol::StaleViewsReply& reply) const;

 private:
  bool routesTo(const std::string& service) const;
  void noteChange();
  void beginRound();
  ProxyServers selectServers();
  [[nodiscard]] Result<void> writeFiles(ProxyUpdate::Goal goal);
  [[nodiscard]] Result<void> checkConfig(const ProxyConfig& config, ProxyUpdate::Goal goal);
  void updateProcess(ProxyUpdate::Goal goal, const std::string& file_problem);
  void recordTraffic(const ObservedProxy& observed);
  void restartIfFrozen(bool has_answered);
  void journal(const std::string& text);
  void endRound(const ProxyUpdate::Outcome& outcome, const std::string& file_problem);

  Host& host_;
  const Names& names_;
  ReachWatch& reach_;
  Primaries& primaries_;
  Records& records_;
  std::vector<ReachWatch::Trials> trials_;  // for each pool
  std::vector<std::shared_ptr<const PrimaryWatch>> replica_sets_;
  const std::function<int()> main_pid_;
  protocol::IngressTable table_;
  protocol::IngressListener listener_;
  ProxyCertificates certificates_;
  ProxyTexts texts_;
  LoadedCertificates loaded_;
  ProxyWorkers workers_;
  ProxyRenewal renewal_{host_, main_pid_};
  TrafficHistory traffic_;
  ServerWatch watch_;
  FreezeWatch freeze_;
  OpenRequestCounter open_;
  std::string version_;  // of the worker that answered last
  std::vector<std::function<void()>> await_next_round_;
  std::vector<std::function<void()>> await_this_round_;

  bool has_changed_ = false;              // since the round began
  std::optional<SteadyTime> busy_until_;  // a start or a reload may take this long
  SteadyTime next_reload_{};
  std::string problem_;
  std::string server_problem_;
  std::map<std::string, std::string> port_problems_;  // by service

  std::unique_ptr<Command> check_;
  std::unique_ptr<ProxyUpdate> update_;
  Timer timer_;  // pending between rounds
};

}  // namespace cctl::shim
