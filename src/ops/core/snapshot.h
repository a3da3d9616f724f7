// What is known of one service at one moment. It is the input of every decision in ops/serving and
// ops/plan, so those need neither the registry nor a host.
//
// A snapshot has three sources, which may disagree:
//   desired     what the registry says should run, and where
//   published   the endpoints that clients get
//   hosts       the generations that each shim reports
//
// A host is in one of three states. It is in `hosts` if it has answered, and in `failed` if it was
// connected but did not answer. If it is in neither, it was not reached or not asked. Nothing
// follows from silence: only `lost`, the leader's verdict, says that a host runs nothing.
//
// A command takes a snapshot with core/observe.h, and a master makes one from its model. Only a
// master knows `lost`, `holds` and `lapses`. `details` costs further requests, so it has only the
// parts that the caller has asked engine/observe_details.h for.
//
// A snapshot is never updated. Take a new one after a change or a wait.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include <set>
#include "model/plan/observed.h"
#include "ops/core/snapshot_details.h"
#include "ops/state/open_change.h"
#include "ops/state/operator_state.h"
#include "protocol/instances.h"

namespace cctl::ops {

struct HostState {
  std::string address;                              // the address to publish
  std::vector<protocol::InstanceStatus> instances;  // of this service
  WallTime now{};                       // by the host's clock; unset in a master's snapshot
  std::optional<uint64_t> disk_free{};  // bytes, for a user other than root
};

enum class LockStatus {
  kFree,   // or held by the observer
  kLive,   // another operation is at work
  kStale,  // its holder was interrupted
};

// The leader's verdict that a host, or one instance there, runs nothing that clients can use.
struct Loss {
  Millis silence{0};
  bool is_certain = false;  // it has booted without its shim; otherwise it is only silent
};

// What witnesses have found of the instances on hosts that have no heartbeat, but are not down.
struct Witnessed {
  std::map<Placed, Loss> lost{};  // they answer no witness
  std::set<Placed> ready{};       // their answer shows that they may get clients again
};

// What a master remembers of a service's lapses; see withdrawals.h.
struct LapseHistory {
  Millis pause{0};                   // until a lapse may withdraw an instance again
  std::map<Placed, Millis> holds{};  // how long those that pass again stay withdrawn
};

struct Snapshot {
  ServiceName service;
  Desired desired;
  std::vector<Endpoint> published;
  std::map<HostName, HostState> hosts;  // those that answered
  std::map<HostName, Error> failed;     // connected, but did not answer; the rest was not reached
  uint64_t endpoints_revision = 0;
  LockStatus lock = LockStatus::kFree;
  std::set<HostName> drained{};
  std::map<HostName, Loss> lost{};   // known only to a master
  std::map<Placed, Millis> holds{};  // flapping instances, and how long they stay withdrawn
  Details details{};
  // Only for a deploy or a move: each generation compared with the new rendering, and the files of
  // new instances.
  std::vector<ObservedInstance> compared{};
  std::map<InstanceId, std::vector<FileDifference>> new_files{};
  std::optional<HostName> data_host{};   // of a guest: where the owner of its data is placed
  std::optional<LapseHistory> lapses{};  // known only to a master
  std::string owner_returns_to{};        // of a guest; see addOwnerOfData()
  Witnessed witnessed{};                 // known only to the leader
  // Missing from `hosts` although nothing is wrong with them: the command has not asked them, or
  // was interrupted meanwhile.
  std::set<HostName> unasked{};
  std::vector<ObservedInstance> peers{};  // those of Intent::peers, compared in the same way

  // Null unless its host is down, or it answers no witness.
  const Loss* lossOf(const Placed& placed) const;
  // The generation that a boot would start; null if there is none or the host did not answer.
  const protocol::InstanceStatus* current(const HostName& host, int index) const;
  bool isReady(const HostName& host, int index) const;  // any generation
  const Endpoint* endpointOf(int index) const;          // null: not published
  std::vector<ObservedInstance> generations() const;    // on all hosts that answered
  // The endpoint to publish for a generation on a host that answered.
  Endpoint endpointFor(const HostName& host, const protocol::InstanceStatus& status) const;
};

// In one service's statuses on a host; null if it is not there. Generation 0 is the current one.
const protocol::InstanceStatus* findGeneration(
    const std::vector<protocol::InstanceStatus>& statuses, int index, int generation = 0);

bool isPlacedOn(const Desired& desired, int index, const HostName& host);
// Where the guests of this service belong.
std::optional<HostName> dataHostOf(const Desired& owner);
// Gives a guest's snapshot `data_host`, and `owner_returns_to`: the version of an open rollback of
// an owner in the same application. That rollback may have restored the data of its version.
void addOwnerOfData(const Desired& owner, Snapshot& guest);

// The hosts on which the registry places, publishes or suspects an instance.
std::set<HostName> recordedHosts(const Desired& desired, const std::vector<Endpoint>& published);

// The entry that publishes a ready instance.
Endpoint readyEndpoint(const Placed& where, const std::string& address, const Version& version,
                       const std::map<std::string, int>& ports,
                       const std::string& primary_probe = {});

// Converts a host's report. The difference from today's rendering is left unknown.
ObservedInstance observedFrom(const HostName& host, const protocol::InstanceStatus& status);

// Who stopped the instance and when, if an operator did.
std::optional<Held> heldBy(const protocol::InstanceStatus& status);
bool isStartedByHand(const protocol::InstanceStatus& status);

// Whether it serves the desired version, so that it may be published. An unfinished rollout is left
// to the command that resumes it. So is a partly retired service, which has no spec.
bool belongsPublished(const Desired& desired, const protocol::InstanceStatus& status);

// Replaces the entries of the same instances.
void putEndpoints(const std::vector<Endpoint>& fresh, std::vector<Endpoint>& endpoints);

}  // namespace cctl::ops
