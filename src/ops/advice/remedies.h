// The advice that commands, problems and alerts share, and its printer. Pure.
//
// A *remedy* is what an operator can do about a problem: a purpose and a command (next_step.h). A
// *refusal* is a reason against a change, found before anything has changed; refusals.h collects
// them, so that one error lists them all.
//
// 1. The pure modules and the master's problems state facts, and ask here for the advice. So
//    `deploy`, `status`, alerts and the dashboard advise the same. tests/check_ops.py keeps
//    commands out of their texts. The errors of other modules name their own next command.
// 2. Each remedy can be repeated: a second operator who follows it after the first does no harm.
// 3. The remedy that leads out of an outage comes first.
//
// This file has the remedies that depend on the state of a service. remedies_fixed.h has those that
// depend only on their subject, and doctor/remedies_host.h those for a host.
#pragma once

#include "ops/advice/next_step.h"
#include "ops/advice/remedies_fixed.h"
#include "ops/core/snapshot.h"

namespace cctl::ops {

struct ServiceFacts {
  ServiceName service;
  const Desired& desired;
  const Inventory* inventory = nullptr;    // that of the advice's reader; null if it is unknown
  const Manifest* manifest = nullptr;      // the deployed one; null if it is unknown
  std::vector<const Desired*> siblings{};  // the other processes of its application, if known
  std::set<HostName> drained{};
  bool lacks_host = false;  // a host of the service is unreachable
  bool lacks_quorum = false;
  bool needs_open_version = false;  // only the version of the open rollout serves

  ServiceName application() const;
};
ServiceFacts factsOf(const Snapshot& snapshot, const Inventory* inventory = nullptr);

// Describes the open rollout or move, without any advice.
std::string openChangeText(const Desired& desired);

Remedies forOpenChange(const ServiceFacts& facts);
// For a reader who wants to apply an edited manifest while a canary waits.
Remedies forBlockedEdit(Remedies of_open_change);
// Advises a rollback of the last change. Empty if there is nothing to return to, if that change was
// itself a rollback, or if it did not change this service's spec.
Remedies forBadChange(const ServiceFacts& facts);
// For a partial rollback. It names the undone change, so repeating it cannot undo the rollback.
NextStep finishRollbackRemedy(const ServiceFacts& facts);
// After a rollback: the way back to what it has left, and the way to an older version.
Remedies forFinishedRollback(const ServiceFacts& facts);
Remedies forOutdatedInstance(const ServiceFacts& facts, int index);
// After a rollback has failed, advises the next older good version, if there is one.
Remedies forBadRollbackTarget(const ServiceFacts& facts, const Version& target);
// Advises `stop` of one instance. Rollouts skip a stopped instance, so that gets round a host that
// may be at fault.
NextStep stopRemedy(const ServiceFacts& facts, int index, std::string label);
// For a host on which a new instance has failed.
Remedies forBadSpareHost(const HostName& host);
// For a refusal that protects the instances that serve.
std::string adviceOnShortfall(const ServiceName& service);
// For an instance that has failed, or without an index, for the whole service.
Remedies forFailure(const ServiceFacts& facts, std::optional<int> index);
// The same if all instances fail alike. A rollback comes before a restart.
Remedies forCommonFailure(const ServiceFacts& facts, std::optional<int> index);
// For an instance that fails while its peers serve on other hosts.
Remedies forFailureOnHost(const ServiceFacts& facts, int index, const HostName& host,
                          bool can_move);
// For ServiceFacts::needs_open_version. `serving` has the versions of the instances that serve.
bool needsOpenVersion(const Desired& desired, const std::set<Version>& serving);
// For an instance that fails its readiness check together with all others. A restart cures no
// cause that they share, and costs a replica that may still answer.
Remedies forSharedLapse(const ServiceFacts& facts, int index);
// For a host that will not return. These may give up data, so the caller offers another step first.
Remedies forLostHost(const ServiceFacts& facts, const HostName& host);
NextStep restoreOnto(const InstanceId& lost, const HostName& host);
Remedies forMissingInstance(const ServiceFacts& facts, int index);
Remedies forAbsentData(const ServiceFacts& facts, int index);
Remedies forEmptyReplicaSet(const ServiceFacts& facts);
Remedies forAbsentDisk(const ServiceFacts& facts, int index);
Remedies forBrokenNetwork(const InstanceId& instance);
Remedies forCrowding(const InstanceId& instance, const HostName& free_host);
Remedies forImbalance();
Remedies forLackOfRoom();
Remedies forStoppedRun(const InstanceId& shard);
// Advises a deploy that runs the due hooks of `version`, by default the running one. It leaves a
// waiting canary as it is.
Remedies forDueHooks(const ServiceFacts& facts, const Version& version = {});

// A remedy that runs `action` on the target. `parameters` are those of the API; a flag has the
// value "true".
NextStep serviceStep(std::string label, const std::string& action, const Target& target,
                     std::map<std::string, std::string> parameters = {});

// For a service that was retired without some of its hosts, a note on how to finish; else empty.
std::string retiredInPart(const ServiceName& service, const Desired& desired);

// "to finish, run 'COMMAND'; to ...", alone or after the cause.
std::string remediesText(const Remedies& remedies);
std::string withRemedies(const std::string& cause, const Remedies& remedies);
// The command, after all that its reader has to do first.
std::string instructionOf(const NextStep& step);
// "next: COMMAND", and a line for each other remedy that changes something.
std::vector<std::string> remedyLines(const Remedies& remedies);

// `lines` say how the manifest keeps a database that lies outside the volumes.
Remedies forLayerDatabase(const ServiceFacts& facts, std::string lines);

}  // namespace cctl::ops
