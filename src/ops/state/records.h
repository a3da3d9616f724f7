// What operations keep in the registers: the wanted state of each service, its endpoints, the
// digests of its releases (registry.md, "Registers").
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/clock.h"
#include "model/config/inventory.h"
#include "model/core/endpoint.h"
#include "model/place/placement.h"
#include "ops/state/change_marks.h"
#include "ops/state/scale_record.h"
#include "registry/register.h"

namespace cctl::ops {

// An instance that a person stopped: it stays so until started.
struct Held {
  std::string by;
  WallTime at{};
};

// The last run of a task that a deploy has started. Read it through task_run.h.
struct TaskRun {
  std::string version;
  std::string deployed;  // Desired::version at that time
  std::string host;
  WallTime started{};
  Millis took{0};
  std::string failure{};  // empty: it succeeded
};

// What a roll-out brought to its end, its observe window included.
struct GoodSpec {
  std::string version;
  std::string spec;  // digest
  WallTime at{};
  bool operator==(const GoodSpec&) const = default;
};
constexpr size_t kMostGood = 10;  // remembered of one service

// desired/S
struct Desired {
  uint64_t revision = 0;                 // of the register that was read; not part of the value
  std::string version;                   // empty: never deployed to the end
  std::string spec_digest;               // of what was deployed
  std::string last_good;                 // version of the last roll-out that completed
  std::vector<GoodSpec> good;            // no spec twice, the newest first
  std::map<int, std::string> placement;  // instance → host
  std::map<int, Held> held;
  std::map<int, std::string> moving;  // instances on their way, under a lock → to which host
  // Hosts that were out of reach, or failed, in a change: instances that left them may run there.
  std::set<std::string> left_on;
  std::vector<std::string> replaced;  // specs that those hosts may still run; for older builds
  // Digest of endpoints of what it depends on, with which these instances, which had served, did
  // not become ready.
  std::string refused_endpoints;
  std::set<int> refused_by;
  // A roll-out that has begun and not been brought to an end. Read it through open_change.h.
  std::string rolling_to;
  std::string rolling_by;
  std::string rolling_back_to;  // digest of the good spec, when that is a roll-back
  // unfinished() of a rollout that `--canary-only` has left open. An older build keeps this value.
  std::string canary;
  TargetRecord targets;
  ChangeMarks changes;
  SettingsMark settings;
  // That it was last deployed as a process of; "": none. Builds before 0.5.0 do not record it.
  std::optional<std::string> application;
  // It was first deployed by 0.5.0 or later, so its containers use NAT unless the manifest chooses.
  bool prefers_nat = false;
  bool awaits_restore = false;  // a replica set that has started empty stays unpublished until then
  std::optional<TaskRun> task_run;
  std::string data_of;         // of the deployed manifest
  std::optional<Scale> scale;  // see scaleFor()
  // A version that `sync` has found on a host, and whose deploy the registry has missed. The next
  // rollout clears it.
  std::string missed_version;
  bool has_dead_address = false;  // no client could connect since the first deploy

  bool isRetired() const { return spec_digest.empty() && !version.empty(); }  // in part
  std::string unfinished() const;  // "2.0.0 by alice@ws1"; empty: there is none
};

// Puts it first.
void recordGood(Desired& desired, GoodSpec good);

JsonText encodeDesired(const Desired& desired);
// An empty Desired for a register that was never written.
[[nodiscard]] Result<Desired> decodeDesired(const protocol::RegisterValue& value);
[[nodiscard]] Result<Desired> readDesired(registry::Registers& registers,
                                          const ServiceName& service);
// Reads, changes, writes, as registry::update does; returns what stands.
[[nodiscard]] Result<Desired> updateDesired(registry::Registers& registers,
                                            const ServiceName& service,
                                            const std::function<void(Desired&)>& change);

// Of every service that was deployed, in whole or in part, whether the inventory still has it or
// not.
[[nodiscard]] Result<std::map<ServiceName, Desired>> readAllDesired(registry::Registers& registers);
// The same, without decoding the records that still have their revision in `known`.
[[nodiscard]] Result<std::map<ServiceName, Desired>> rereadAllDesired(
    registry::Registers& registers, const std::map<ServiceName, Desired>& known);
// Their names.
[[nodiscard]] Result<std::vector<ServiceName>> deployedServices(registry::Registers& registers);

Placement placementOf(const ServiceName& service, const Desired& desired);
// No move is under way any more. Where one was to bring an instance that is elsewhere, and the host
// could not be asked, a copy may be left.
void endMoves(Desired& desired, const std::function<bool(const HostName&)>& was_asked);

// endpoints/S
[[nodiscard]] Result<ServiceEndpoints> readEndpoints(registry::Registers& registers,
                                                     const ServiceName& service);
// The same, without decoding the list again if it still has the revision of `known`.
[[nodiscard]] Result<ServiceEndpoints> rereadEndpoints(registry::Registers& registers,
                                                       const ServiceName& service,
                                                       const ServiceEndpoints& known);
[[nodiscard]] Result<ServiceEndpoints> updateEndpoints(
    registry::Registers& registers, const ServiceName& service,
    const std::function<void(std::vector<Endpoint>&)>& change);
// For one who has no lock: only in place of what he read (`changed.revision`). False: somebody was
// faster, and nothing was written.
[[nodiscard]] Result<bool> replaceEndpoints(registry::Registers& registers,
                                            const ServiceName& service,
                                            const ServiceEndpoints& changed);
[[nodiscard]] Result<std::map<ServiceName, ServiceEndpoints>> readEndpointsOf(
    registry::Registers& registers, const std::set<ServiceName>& services);
// Of every service that has any, and of those that were retired: none, at their last revision.
[[nodiscard]] Result<std::map<ServiceName, ServiceEndpoints>> readAllEndpoints(
    registry::Registers& registers);

// host/H: what people said about a host.
struct HostMark {
  bool drained = false;  // nothing new is placed there
  std::string by;
  WallTime at{};
  std::vector<InstanceId> stopped;  // by the drain, since they could not be moved
  bool draining = false;            // it has begun, and not come to its end
  // The stateless instances that a drain or a failover has moved away. The list lasts until
  // `undrain --back` has returned them.
  std::vector<InstanceId> moved{};

  void addMoved(const std::vector<InstanceId>& ids);
  void removeMoved(const std::vector<InstanceId>& ids);
  // That, and what can be done; empty: it did.
  std::string unfinished(const HostName& host) const;
};

JsonText encodeHostMark(const HostMark& mark);
// One of a register that was never written says nothing.
[[nodiscard]] Result<HostMark> decodeHostMark(const protocol::RegisterValue& value);
[[nodiscard]] Result<HostMark> readHostMark(registry::Registers& registers, const HostName& host);
[[nodiscard]] Result<HostMark> updateHostMark(registry::Registers& registers, const HostName& host,
                                              const std::function<void(HostMark&)>& change);
[[nodiscard]] Result<std::map<HostName, HostMark>> readHostMarks(registry::Registers& registers);
// The drained ones.
[[nodiscard]] Result<std::set<HostName>> readDrained(registry::Registers& registers);

// retired/S: a mark that the service was taken away. Its endpoints, none, go on being pushed, so
// that hosts that missed it learn of it. Stays for good; a service that is deployed anew does not
// mind.
[[nodiscard]] Result<void> markRetired(registry::Registers& registers, const ServiceName& service,
                                       bool left_inventory = false,
                                       const std::string& sending = "");
// Whether the masters have got no manifest since it was retired; see sendingMark().
[[nodiscard]] Result<bool> wasRetiredAfter(registry::Registers& registers,
                                           const ServiceName& service, const std::string& sending);
// Whether it was last retired although it had a manifest, so that `apply` must not bring it back.
[[nodiscard]] Result<bool> staysRetired(registry::Registers& registers, const ServiceName& service);
[[nodiscard]] Result<bool> isRetired(registry::Registers& registers, const ServiceName& service);
// Deletes desired/S and endpoints/S; tombstones stay. History and release digests are kept.
[[nodiscard]] Result<void> deleteService(registry::Registers& registers,
                                         const ServiceName& service);

std::string releaseKey(const ServiceName& service, const Version& version);
// release/S/V: fixes the digest at the first deploy. kRefused when another one stands there.
[[nodiscard]] Result<void> fixReleaseDigest(registry::Registers& registers,
                                            const ServiceName& service, const Version& version,
                                            const std::string& digest);
// For dry runs: the refusal alone.
[[nodiscard]] Result<void> checkReleaseDigest(registry::Registers& registers,
                                              const ServiceName& service, const Version& version,
                                              const std::string& digest);

// nullopt: never deployed.
[[nodiscard]] Result<std::optional<std::string>> readReleaseDigest(registry::Registers& registers,
                                                                   const ServiceName& service,
                                                                   const Version& version);

}  // namespace cctl::ops
