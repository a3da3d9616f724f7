// What one shim is about and what its parts share.
#pragma once

#include <functional>
#include <set>
#include <string>

#include "base/clock.h"
#include "model/core/endpoint.h"
#include "protocol/instances.h"
#include "protocol/messages.h"
#include "shim/handover/exit_log.h"
#include "shim/handover/fd_store.h"
#include "shim/handover/survivors.h"
#include "shim/launch/launcher.h"
#include "shim/logs/log_mover.h"
#include "shim/os/cgroup.h"
#include "shim/os/event_loop.h"
#include "shim/os/oom_kill.h"
#include "shim/persist/journal.h"
#include "shim/persist/state.h"
#include "shim/records/recent_lookups.h"
#include "shim/releases/store.h"
#include "shim/storage/watch.h"
#include "shim/supervise/sockets.h"

namespace cctl::shim {

// Fixed at bootstrap: ROOT/shim/cluster.
struct Identity {
  std::string cluster;
  std::string host;
  std::string advertise;  // may be empty
  bool boot_hook = false;
  // The login whose shim this was before it became root.
  std::string default_user{};
  // Set until that change is complete: the built-in services that it has stopped.
  std::optional<std::set<std::string>> stopped_for_root{};
};

// References to what the daemon owns; all outlive every part that is given this.
struct Host {
  std::string root;
  Identity identity;
  EventLoop& loop;
  State& state;
  Store& store;
  Journal& journal;
  ExitLog& exits;
  Survivors& survivors;
  LogMover& mover;
  FdStore& fds;
  Sockets& sockets;
  Cgroups& cgroups;
  int anchor = 0;                   // pid; 0: there is none
  std::string notify_address = {};  // NOTIFY_SOCKET of services
  // A process of this instance came into another state.
  std::function<void(const protocol::InstanceRef&)> on_state_change = {};
  // The highest revision of the names that this host was told; unset: of none.
  std::function<uint64_t()> names_revision = {};
  // The shim's own sockets that could not be bound.
  std::function<std::vector<std::string>()> socket_problems = {};
  std::function<std::string()> naming_shortage = {};  // see NamingServer
  std::function<std::vector<protocol::BlockedEndpoint>(const std::string& service)> blocked = {};
  // A container is about to start.
  std::function<void()> on_container = {};
  std::function<protocol::LayerDatabases(const protocol::GenerationSpec&)> layer_databases = {};
  std::function<std::vector<Endpoint>(const std::string& service)> registered_endpoints = {};
  // A service's registered endpoints, while a master that gives turns for restarts watches.
  std::function<std::vector<Endpoint>(const std::string& service)> endpoints_for_turns = {};
  // The processes that watch a service on the naming socket.
  std::function<std::set<int>(const std::string& service)> watchers_of = {};
  std::function<LookupClients(const std::string& service)> lookups_of = {};
  std::function<protocol::HostFaults()> faults = {};
  StorageWatch storage{loop, root};
  OomLog oom_log = OomLog();

  Launcher launcher() const { return Launcher(&store.cache(), &cgroups); }
};

}  // namespace cctl::shim
