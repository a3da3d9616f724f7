// A release, fit to be pushed: of the local store, or brought into it from a host.
#pragma once

#include <string>

#include "ops/artifacts/push.h"
#include "release/release_store.h"
#include "release/sign_off.h"

namespace cctl::ops {

// The name under which the store has this release. That of a process is its application's, unless
// the store still has the version from the time when it was a service of its own.
ServiceName storedName(const Inventory& inventory, const ServiceName& service,
                       const Version& version);

// What every operation that pushes asks for first, before any host is contacted: the release is
// there, is exactly what was added, and is signed off as `sign_off` of cluster.yaml wants at `now`.
// kNotFound; kRefused when it was changed or is not signed off, saying what to do. For a service
// with `release: none`, version kSystemVersion is a stand-in without files.
[[nodiscard]] Result<ReleaseSource> loadRelease(const Inventory& inventory,
                                                const ServiceName& service, const Version& version,
                                                WallTime now);

// clusterctl's own binary as a release of `service`. Like the shim, it needs no sign-off.
[[nodiscard]] Result<ReleaseSource> releaseOfProgram(const ServiceName& service,
                                                     const std::string& program,
                                                     const CancelToken* cancel);

// kRefused when the store has it, and not as it was added.
[[nodiscard]] Result<void> checkLocalCopy(const Inventory& inventory, const ServiceName& service,
                                          const Version& version);

// When the files of a release that the store lacks are downloaded.
enum class FetchFiles { kNow, kWhenNeeded };
// What happens if a release in the store was edited after it was added.
enum class AlteredCopy { kRefuse, kUseHosts };

// The same for what was deployed under this version at some time: what the store lacks, the release
// or only signatures that `sign_off` wants, is fetched into it from hosts that have it, and checked
// by the digest in the registry. A dry run fetches the release to where it is gone again when this
// returns: it has been judged as the real run would, and its files cannot be opened. With
// kWhenNeeded, the result may be `on_hosts`, and the store then stays as it is. So it does if it
// has other content under the version, or lacks files: the hosts' copy then stands in.
[[nodiscard]] Result<ReleaseSource> bringRelease(Operation& operation, const ServiceName& service,
                                                 const Version& version, bool dry_run,
                                                 FetchFiles fetch = FetchFiles::kNow,
                                                 AlteredCopy altered = AlteredCopy::kRefuse);

// bringRelease() for a version that a user names. It finds every release that was deployed or
// pushed, and the kNotFound error says how to push one.
[[nodiscard]] Result<ReleaseSource> findRelease(Operation& operation, const ServiceName& service,
                                                const Version& version, bool dry_run,
                                                FetchFiles fetch = FetchFiles::kNow);
Error releaseIsNowhere(const ServiceName& application, const Version& version);

// A release that is offered to the store, if it is signed off by `offered` and the signatures that
// the store has. Its files can be opened once they are in the store.
[[nodiscard]] Result<ReleaseSource> offeredRelease(const Inventory& inventory,
                                                   const ReleaseInfo& info,
                                                   const std::vector<std::string>& offered,
                                                   WallTime now);

// Before a push: ties the version to these bytes for good, in the registry and in the local store.
// kRefused if the registry has others.
[[nodiscard]] Result<void> recordRelease(registry::Registers& registers, const ServiceName& service,
                                         const ReleaseSource& release);

// Every signature of the release, judged by the inventory's `sign_off`; nothing is refused.
// kBadInput when allowed_signers cannot be read.
[[nodiscard]] Result<release::SignOffVerdict> judgeSignOff(const Inventory& inventory,
                                                           const release::ReleaseStore& store,
                                                           const ReleaseInfo& info, WallTime now);

// The same, after it has added the hosts' signatures of a stored release to the store. A dry run
// only counts them. It fails if no host answers, and warns of each one that does not.
[[nodiscard]] Result<release::SignOffVerdict> fetchSignOff(Operation& operation,
                                                           const ReleaseInfo& info,
                                                           const std::vector<HostName>& hosts,
                                                           bool dry_run);

// The command line that deploys the service, for advice in messages.
std::string deployCommandFor(const Inventory& inventory, const ServiceName& service);

// ", signed off by alice@example.com, bob@example.com" for records; empty when nobody signed.
std::string signedOffText(const ReleaseSource& release);

}  // namespace cctl::ops
