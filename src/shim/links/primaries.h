// The replica sets whose primaries this host's links and proxy follow. They share one watch for
// each.
#pragma once

#include "shim/discovery/names.h"
#include "shim/host.h"
#include "shim/links/primary_watch.h"
#include "shim/links/reach_watch.h"

namespace cctl::shim {

class Primaries {
 public:
  using OnChange = std::function<void(const std::string& service)>;

  // All must outlive it.
  Primaries(Host& host, const Names& names, ReachWatch& reach)
      : host_(host), names_(names), reach_(reach), began_(host.loop.now()) {}

  void onChange(OnChange callback) { callbacks_.push_back(std::move(callback)); }
  // Call it after each change of the endpoints. Null unless they are those of a replica set. The
  // watch ends with its last owner, which must not outlive this.
  std::shared_ptr<const PrimaryWatch> follow(const std::string& service);
  protocol::PrimaryReply answer(const protocol::PrimaryRequest& request);

 private:
  struct ReplicaSet {
    std::weak_ptr<PrimaryWatch> watch;
    std::shared_ptr<const PrimaryWatch> lease;  // after a request
    Timer lease_end;
  };
  std::optional<int> recall(const std::string& service) const;
  void onChoice(const std::string& service, const PrimaryChoice& choice);

  Host& host_;
  const Names& names_;
  ReachWatch& reach_;
  const SteadyTime began_;
  std::vector<OnChange> callbacks_;
  std::map<std::string, ReplicaSet> replica_sets_;
};

}  // namespace cctl::shim
