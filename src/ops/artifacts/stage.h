// Stages a release on hosts. Nothing that runs is affected, so a command stages before it locks.
//
// A *release* is the immutable files of one version, identified by a digest. A *spec* is the
// manifest and the templates with which it was deployed, also identified by a digest. The registry
// holds only the digests, and the hosts hold the content.
//
// 1. Find the release: in the local store, or else on a host (release_source.h).
// 2. Check what needs no host (preflight.h), and then each host (host_check.h).
// 3. Fix the version's digest in the registry. From then on, the version never means other files.
// 4. Send each host what it lacks of the release, its signatures and the spec (push.h). The files
//    travel as a compressed *pack*, which the hosts pass on to each other (chain.h). The leader
//    can copy it to those that a chain has not reached (leader_copy.h).
// 5. After the deploy, keep spare copies of the spec (spare_specs.h), and remove old releases
//    (retention.h).
//
// A release that a CI job uploads to a master comes in through admission.h.
#pragma once

#include <string>
#include <vector>

#include "ops/artifacts/push.h"

namespace cctl::ops {

struct Staging {
  const ReleaseSource& release;
  const Manifest& manifest;
  const std::string& spec;  // from canonicalSpec(); empty: only the release is staged
  // This command has staged it on these hosts before, so their copies need not be hashed again.
  bool verified = false;
  bool only_stores = false;  // the hosts need not be able to run it
  // A host that has the release and the spec counts as checked, unless it may have got them only
  // for safekeeping.
  bool has_new_hosts = false;
};

// For a release that is `on_hosts`: downloads it if one of `hosts` lacks it, or must be checked
// against its programs. Otherwise nullopt. The functions that stage a release call it themselves.
[[nodiscard]] Result<std::optional<ReleaseSource>> downloadIfNeeded(
    Operation& operation, const Staging& staging, const std::vector<HostConnection*>& hosts,
    bool dry_run = false);

// One result for each host. A host that has everything costs one round trip.
std::vector<Result<PushOutcome>> stageOnEach(Operation& operation, const Staging& staging,
                                             const std::vector<HostConnection*>& hosts);

// The same with one error that names every host that failed.
[[nodiscard]] Result<void> stageRelease(Operation& operation, const Staging& staging,
                                        const std::vector<HostConnection*>& hosts);

// For a service with `failover`: stages it on the other hosts that `place` allows, so that it
// survives the loss of the `placed` ones. If no host has it then, the registry's hosts store it for
// the `skipped` ones. A host that fails causes only a warning.
void stageOnStandbys(Operation& operation, const Staging& staging,
                     const std::vector<HostConnection*>& placed,
                     const std::vector<HostName>& skipped);

// Only the check of stageRelease(), for dry runs.
[[nodiscard]] Result<void> checkHostsFit(Operation& operation, const ReleaseInfo& info,
                                         const Manifest& manifest,
                                         const std::vector<HostConnection*>& hosts);

}  // namespace cctl::ops
