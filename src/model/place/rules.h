// The rules of placement, for deploys, moves, failover, advice and imports. Pure and deterministic.
//
// A host is excluded if:
//   1. it is not in the service's `place`;
//   2. it is drained;
//   3. the instance is leaving it or has just failed to start on it, or it lacks its own value of a
//      secret;
//   4. it has `per_host` instances already, in a place without a `count`;
//   5. another instance of the service has a fixed port on it;
//   6. another service has one of those ports on it;
//   7. it is down.
// For a deploy, 6 and 7 only make a host the last resort: the same command may free the port or
// skip the host, and its later checks decide.
//
// Of the other hosts, the first of these that makes a difference decides:
//   8. the host of a saved or approved plan;
//   9. a host that answers;
//  10. a disk that is not full;
//  11. total memory that covers one instance's reservation;
//  12. total memory that covers all reservations, with the new one, or else the smallest excess
//      relative to that memory;
//  13. the fewest instances of the service with the host's value of the `spread` label;
//  14. the fewest instances of the service on the host;
//  15. the fewest instances of services that it is to be `apart` from, by either manifest;
//  16. a disk that is not nearly full;
//  17. the lowest reserved share, with the new instance;
//  18. the fewest instances of all services;
//  19. the order of the inventory.
// Without a `count` every host gets its instances anyway, so only 8, 13, 14 and 19 apply.
//
// An instance reserves its `limits.reserve`, or else its `limits.memory`. Resources never exclude a
// host, because people overcommit limits on purpose. Only shortages.h finds what a command must
// refuse. Rules 16 and 17 follow the spread, so that replicas do not gather on one large host.
//
// The share is of memory if the service reserves that, and otherwise of CPUs. A service without
// limits skips rule 17: it raises no share, so all such services would choose the same host. In
// that rule, an instance without a limit counts as the median limit, and a host of unknown size as
// the median size. For rules 11 and 12, an unknown size is large enough.
#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "model/place/occupancy.h"

namespace cctl {

// In the order above.
enum class PlaceRule {
  kPlace,
  kDrained,
  kAvoided,
  kLacksSecret,
  kPerHost,
  kOwnPort,
  kOtherPort,
  kDown,
  kApproved,
  kAnswers,
  kDiskNotFull,
  kLargeEnough,
  kMemoryFits,
  kSpreadOverLabel,
  kSpreadOverHosts,
  kApart,
  kDiskHasRoom,
  kLowestShare,
  kFewestInstances,
  kOrder,
};

// One service that needs hosts. What `occupancy` has of that service is ignored.
struct PlaceInput {
  const Inventory& inventory;
  const Manifest& manifest;
  const Occupancy& occupancy;
  std::set<HostName> avoided{};  // see rule 3
  Placement approved{};          // see rule 8
  bool is_deploy = false;        // see rules 6 and 7
  std::optional<int> scaled{};   // the count that `scale` has set in place of the manifest's
  std::set<HostName> without_secrets{};  // see rule 3

  int count() const { return scaled ? *scaled : instanceCount(inventory, manifest); }
};

struct HostChoice {
  Placed placed;
  // The rule that put it ahead of the next best host; nullopt if there was no other.
  std::optional<PlaceRule> rule;

  std::string explain() const;  // "goes to host2: that host has the fewest instances"
};

// The measures of rules 13 to 15 at one host. Less is better.
struct Crowding {
  int on_label = 0;
  int on_host = 0;
  int unwanted = 0;  // neighbors that `apart` names
  friend auto operator<=>(const Crowding&, const Crowding&) = default;
};

// The services that this one is to be apart from, by its own manifest or by theirs.
std::vector<ServiceName> unwantedNeighbors(const Manifest& manifest, const Occupancy& occupancy);

struct PlaceRuleSet;

// Applies rules 2 to 12 to single hosts, for one more instance of a service whose instances the
// occupancy has. It keeps nothing for each host, so it suits a plan for all services at once. The
// inventory and the occupancy must outlive it.
class TargetCheck {
 public:
  explicit TargetCheck(const PlaceInput& input);
  TargetCheck(TargetCheck&&) noexcept;
  ~TargetCheck();

  // Whether no rule excludes the host, and it has room. It has `own` instances of the service.
  bool accepts(const HostName& name, const OccupiedHost& host, int own) const;
  // The measure of rule 15.
  int countUnwanted(const OccupiedHost& host) const;

 private:
  std::unique_ptr<const PlaceRuleSet> rules_;
};

// Applies the rules to one instance after another. The input's references must outlive it. It sees
// later changes of the occupancy, except those to its own service and to hosts that were unknown.
class HostChooser {
 public:
  // `own` has the instances of the service that stay where they are.
  HostChooser(PlaceInput input, const Placement& own);
  HostChooser(const HostChooser&) = delete;
  HostChooser& operator=(const HostChooser&) = delete;
  ~HostChooser();

  // One instance of the service more, or fewer, on the host.
  void add(const HostName& host) { count(host, 1); }
  void remove(const HostName& host) { count(host, -1); }

  // The best host for one more instance; nullopt if all are excluded.
  std::optional<HostChoice> chooseHost(const InstanceId& id) const;
  // The first rule that excludes the host; nullopt if none does.
  std::optional<PlaceRule> checkHost(const HostName& host) const;
  // Whether an instance that is on the host already may stay: rules 1, 4 and 5.
  bool mayStay(const HostName& host) const;
  // Whether the host passes rules 9 to 12, so that it is no last resort.
  bool hasRoom(const HostName& host) const;
  // The measure of rule 12: 0 if the host's memory covers one more instance.
  double excessAt(const HostName& host) const;
  bool hasMemory(const HostName& host) const { return excessAt(host) == 0; }
  // How many hosts have room and are not excluded. It stops counting at `enough`.
  int countRoomyHosts(int enough) const;
  Crowding crowdingAt(const HostName& host) const;

  // Why checkHost() refuses: "port 80 is taken by web".
  std::string explainExclusion(const HostName& host) const;
  // The same for all hosts of the place, by reason: "host[1-2]: down; host3: drained".
  std::string explainExclusions(bool omits_avoided = false) const;

 private:
  struct Table;

  void count(const HostName& host, int change);

  const PlaceInput input_;
  std::unique_ptr<Table> table_;
};

struct Placing {
  Placement placement;
  std::vector<HostChoice> choices;  // for the instances that are new, or on a new host

  std::vector<HostName> chosenHosts() const;  // each once
};

// All instances of a deploy. One stays where `previous` has it, whatever its index, while it may.
// Of more than the count, those with the highest indexes go. A new one gets the lowest free index.
// The shards of a job keep no index beyond the count, because each index stands for a part of work.
// kBadInput if the hosts cannot hold them.
[[nodiscard]] Result<Placing> placeAll(const PlaceInput& input, Placement previous = {});

// As in an empty cluster, for callers that only need an example. Empty if there is none.
Placement examplePlacement(const Inventory& inventory, const Manifest& manifest);

}  // namespace cctl
