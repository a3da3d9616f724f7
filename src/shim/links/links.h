// The links of this host: their loopback ports, and which of them are forwarded.
//
// It stores nothing. A link's port is part of each generation that has the link, and so survives
// reboots. The supervisor and the forwarder both hold each listening socket, so that it stays open
// while either of them is replaced.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "protocol/links.h"
#include "shim/discovery/names.h"
#include "shim/links/forwarders.h"
#include "shim/links/primaries.h"
#include "shim/links/reach_watch.h"
#include "shim/records/records.h"
#include "shim/runs/runs.h"
#include "shim/supervise/supervisor.h"

namespace cctl::shim {

class Links {
 public:
  // All must outlive it. `digest` is that of this executable.
  Links(Host& host, Supervisor& supervisor, Names& names, const Runs& runs, ReachWatch& reach,
        Primaries& primaries, Records& records, std::string digest);

  // Call once, before services start: takes over from earlier supervisors, and binds the ports.
  void resume();
  // Generations may have started or ended.
  void updateSoon();
  // The services have stopped with the shim: closes all ports and retires the forwarders.
  void close();

  [[nodiscard]] Result<protocol::ReservedLinks> reserve(protocol::LinksReserveRequest request);
  // Forwards these links for as long as their service has a run in progress.
  // Fails if a chosen port still leads to the target from before an edit.
  [[nodiscard]] Result<void> openForRun(const std::vector<protocol::Link>& links);
  void onStopped(const protocol::LinksStoppedRequest& request);

  // Of one service, or of all if it is empty. `done` may be called at once.
  void status(const std::string& service,
              std::function<void(std::vector<protocol::LinkStatus>)> done);
  // The forwarded connections to these "ADDRESS:PORT".
  void connectionsTo(std::vector<std::string> to, std::function<void(ForwarderSurvey)> done);
  std::vector<std::string> problems() const;
  std::string shortage() const { return forwarders_.shortage(); }

 private:
  struct Entry {
    ServedLink served{};
    bool forwarded = false;      // false: the port is only reserved
    bool has_endpoints = false;  // `served.route.ready` is current
    // The link's name in each service that uses it. Several services can share a chosen port.
    std::map<std::string, std::string> names{};
    SteadyTime reserved_until{};
    std::string problem{};  // why the port is not bound
    ReachWatch::Trials trials{};
    std::shared_ptr<const PrimaryWatch> replica_set{};
    ReachWatch::Trials probe_trials{};
  };

  Entry& entryFor(const protocol::Link& link);
  [[nodiscard]] Result<void> bind(Entry& entry);
  [[nodiscard]] Result<int> reserveOne(protocol::Link link, PortPool pool);
  // Also sets the link's `port_claim`.
  [[nodiscard]] Result<int> reserveChosen(protocol::Link& link);
  void onFound(const protocol::Link& link, Fd listener);
  void onTargetChanged(const std::string& target);
  void update();
  bool selectForwarded();
  void refresh(Entry& entry);
  void record(protocol::EventKind kind, const std::string& service, std::string text);

  Host& host_;
  Supervisor& supervisor_;
  const Names& names_;
  const Runs& runs_;
  ReachWatch& reach_;
  Primaries& primaries_;
  std::map<int, Entry> entries_;                // by local port
  std::map<std::string, uint64_t> stopped_at_;  // the revision, by target
  uint64_t serial_ = 0;
  Forwarders forwarders_;
  std::string forwarder_problem_;
  bool closed_ = false;
  Timer soon_;
  Timer recheck_;  // only while something can end or be repaired without an event
};

}  // namespace cctl::shim
