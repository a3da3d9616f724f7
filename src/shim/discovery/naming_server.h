// The naming socket: one JSON object a line, for any local process.
//   {"resolve":"NAME"}  answered once
//   {"watch":"NAME"}    answered at once and again at every change, until closed
//   {"local":"NAME"}    answered once, with the ports of its instances on this host
// A reader that is slow gets the newest state, not every one between, and keeps nobody waiting.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "shim/decide/shared_budget.h"
#include "shim/discovery/names.h"
#include "shim/records/recent_lookups.h"
#include "shim/records/records.h"

namespace cctl::shim {

class NamingServer {
 public:
  static constexpr size_t kMaxClients = 4096;
  static constexpr size_t kMaxLine = 4096;
  static constexpr size_t kMaxWatches = 256;  // of one client

  // Both must outlive it.
  NamingServer(EventLoop& loop, Names& names);
  ~NamingServer();
  [[nodiscard]] Result<void> listen(const std::string& path);
  // Records the readers of each service, by the names that `name_of` gives their processes.
  void recordIn(Records& records, std::function<std::string(int pid)> name_of);
  // The primary of a replica set, for as long as this is held.
  struct Role {
    std::optional<int> primary;  // its index
    bool is_pending = false;     // the members have not all answered yet
  };
  using RoleSource = std::function<Role()>;
  // What other parts of the shim know.
  struct Sources {
    // Called after each change of a watched service. Null unless that is a replica set.
    std::function<RoleSource(const std::string& service)> follow_roles;
    std::function<Json(const std::string& service)> local_instances;
  };
  void useSources(Sources sources) { sources_ = std::move(sources); }
  // Sends the service's line to its watchers.
  void notifyWatchers(const std::string& service);
  // The processes with an open watch.
  std::set<int> watchersOf(const std::string& service) const;
  LookupClients lookupsOf(const std::string& service) const {
    return lookups_.clientsOf(service, loop_.now());
  }
  // Empty unless it has lately been out of connections.
  std::string shortage() const { return shortage_.describe("the naming socket", loop_.now()); }

 private:
  class Client;
  // What waits to be sent; shared by all who are told the same.
  using Line = std::shared_ptr<const std::string>;

  void onAccept();
  void admit(Fd fd);
  void onChange(const std::string& service);
  void followRoles(const std::string& service);
  void drop(uint64_t id);
  Line lineOf(const std::string& service);

  EventLoop& loop_;
  Names& names_;
  Sources sources_;
  Records* records_ = nullptr;
  std::function<std::string(int pid)> name_of_;
  RecentLookups lookups_;
  LastShortage shortage_;
  Fd socket_;
  Watch watch_;
  Timer rest_;
  uint64_t next_id_ = 1;
  std::map<uint64_t, std::shared_ptr<Client>> clients_;
  struct Watched {
    std::vector<Client*> clients;  // of clients_
    // The newest line that was told: until it changes, every reader gets the same.
    std::weak_ptr<const std::string> line;
    RoleSource role;
  };
  std::map<std::string, Watched> watched_;
};

}  // namespace cctl::shim
