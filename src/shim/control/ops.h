// Registers every operation of the control protocol (PROTOCOL.md), and handles those that concern
// the host as a whole.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "protocol/diagnostics.h"
#include "protocol/names_patch.h"
#include "protocol/session.h"
#include "registry/acceptor_store.h"
#include "shim/backup/restores.h"
#include "shim/control/control_server.h"
#include "shim/control/hooks.h"
#include "shim/control/ingress_requests.h"
#include "shim/control/monitor_requests.h"
#include "shim/control/router.h"
#include "shim/discovery/names.h"
#include "shim/discovery/views.h"
#include "shim/host.h"
#include "shim/links/links.h"
#include "shim/os/workers.h"
#include "shim/records/records.h"
#include "shim/runs/runs.h"
#include "shim/supervise/supervisor.h"

namespace cctl::shim {

// What the parts cannot know of the process they are in.
struct ShimFacts {
  std::string digest;  // SHA-256 of the running executable
  WallTime since{};
  std::function<void(const protocol::ShutdownRequest&)> shut_down;
};

class Ops {
 public:
  // All must outlive it. `acceptor` may be the reason why this host cannot serve the registry.
  using Acceptor = Result<std::unique_ptr<registry::AcceptorStore>>;
  Ops(Host& host, Supervisor& supervisor, Acceptor& acceptor, Names& names, ShimFacts facts);
  ~Ops() {
    host_.state.onTouch({});
    host_.blocked = {};
    host_.registered_endpoints = {};
    host_.endpoints_for_turns = {};
  }

  std::shared_ptr<Request> begin(std::string_view payload, const Responder& responder);

  // Once journal and state are there, and before the supervisor resumes: what that finds is new.
  void resumeAlerts();

  Links& links() { return links_; }
  Primaries& primaries() { return primaries_; }
  Ingress& ingress() { return ingress_; }
  Records& records() { return records_; }
  Restores& restores() { return restores_; }

  void onStateChange() {
    monitor_.onStateChange();
    links_.updateSoon();
    ingress_.followSoon();
  }

 private:
  template <typename T>
  void add(std::shared_ptr<Request> (Ops::*handler)(const T&, const Responder&));

  std::shared_ptr<Request> hello(const protocol::HelloRequest&, const Responder&);
  std::shared_ptr<Request> status(const protocol::StatusRequest&, const Responder&);
  std::shared_ptr<Request> events(const protocol::EventsRequest&, const Responder&);
  std::shared_ptr<Request> doctor(const protocol::DoctorRequest&, const Responder&);
  std::shared_ptr<Request> connections(const protocol::ConnectionsRequest&, const Responder&);
  std::shared_ptr<Request> ports(const protocol::PortsRequest&, const Responder&);
  std::shared_ptr<Request> reach(const protocol::ReachRequest&, const Responder&);
  std::shared_ptr<Request> hooks(const protocol::HooksRequest&, const Responder&);
  std::shared_ptr<Request> views(const protocol::ViewsRequest&, const Responder&);
  std::shared_ptr<Request> settings(const protocol::SettingsRequest&, const Responder&);
  std::shared_ptr<Request> staleViews(const protocol::StaleViewsRequest&, const Responder&);
  std::shared_ptr<Request> acceptor(const protocol::AcceptorRequest&, const Responder&);
  std::shared_ptr<Request> namesPush(const protocol::NamesPushRequest&, const Responder&);
  std::shared_ptr<Request> namesPatch(const protocol::NamesPatchRequest&, const Responder&);
  std::shared_ptr<Request> names(const protocol::NamesRequest&, const Responder&);
  std::shared_ptr<Request> shutdown(const protocol::ShutdownRequest&, const Responder&);

  void sendStatus(const protocol::StatusRequest&, const Responder&);
  void onReachChange(const std::string& service, bool is_blocked, std::string text);
  // Answers with `reply` once the services' files are written, and the endpoints are on the disk.
  void applyNames(const std::vector<protocol::NamedService>& services, const Responder& responder,
                  const std::function<std::string()>& reply);
  // Why this host cannot serve the registry; empty: it does.
  std::string registryProblem() const;
  void flushAtTurnEnd();
  void trimAtTurnEnd();

  Host& host_;
  Supervisor& supervisor_;
  Acceptor& acceptor_;
  Names& names_;
  ShimFacts facts_;
  const Parts parts_;
  Hooks hooks_;
  Views views_;
  Records records_;
  Router router_;
  MonitorRequests monitor_;
  Runs runs_;
  ReachWatch reach_;
  Primaries primaries_;
  Links links_;
  Ingress ingress_;
  Workers workers_;
  Restores restores_;
  bool flush_due_ = false;
  bool trim_due_ = false;
};

}  // namespace cctl::shim
