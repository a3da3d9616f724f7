// This host's copy of the endpoints, as an agent reads it. Single services come from the shim's
// naming socket, and the list of all from registry.json. While the shim is away, the last
// endpoints stay in use.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "base/cancel.h"
#include "serve/api/broadcast.h"
#include "serve/consul/catalog.h"

namespace cctl::serve {

// One generation of an instance on this host, which may still be starting.
struct LocalInstance {
  std::map<std::string, int> ports{};
  std::map<std::string, int> inside_ports{};  // of a container
};

// Thread-safe.
class LocalNaming {
 public:
  using AllServices = std::map<ServiceName, CatalogMembers>;

  // One connection to the shim. It ends once nobody has held or asked for it for a while.
  class Watch {
   public:
    Broadcast changed;

   private:
    friend class LocalNaming;
    Fd socket_;  // closed: it is to be opened again
    std::string input_;
    std::optional<CatalogMembers> members_;
    SteadyTime used_{};
    bool awaits_roles_ = false;
  };

  // `root` is that of the shim.
  explicit LocalNaming(std::string root, Millis unused_watch_lasts = std::chrono::minutes(1));
  ~LocalNaming();
  LocalNaming(const LocalNaming&) = delete;
  LocalNaming& operator=(const LocalNaming&) = delete;

  // Waits briefly for the shim's first answer, and otherwise begins with registry.json.
  std::shared_ptr<Watch> watch(const ServiceName& service, const CancelToken& cancel);
  CatalogMembers membersOf(const Watch& watch) const;

  // It knows no primary.
  std::shared_ptr<const AllServices> all();
  Broadcast& allChanged() { return all_changed_; }

  // Nullopt if the shim does not answer.
  std::optional<std::vector<LocalInstance>> instancesHere(const ServiceName& service,
                                                          const CancelToken& cancel) const;

 private:
  Fd request(const char* verb, const ServiceName& service) const;
  void follow();
  std::vector<std::shared_ptr<Watch>> maintainWatches();
  void read(Watch& watch);
  void makeRoom();

  const std::string root_;
  const Millis unused_watch_lasts_;
  CancelToken stopping_;
  Broadcast watch_added_;
  Broadcast all_changed_;

  mutable std::mutex mutex_;  // also guards the private members of each Watch
  std::map<ServiceName, std::shared_ptr<Watch>> watches_;

  std::mutex file_mutex_;
  std::string file_stamp_;
  std::shared_ptr<const AllServices> all_ = std::make_shared<AllServices>();

  std::thread thread_;  // last, because it uses the other members
};

}  // namespace cctl::serve
