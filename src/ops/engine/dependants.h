// Services whose generated configs carry the endpoints of another: brought up to date when those
// change, and told as their manifests say (on_change).
#pragma once

#include "ops/engine/dependent_view.h"

namespace cctl::ops {

// Renders every placed instance of every direct dependant of `service` again; where something
// differs, replaces its files and reloads or restarts it, in batches of the dependant's
// `upgrade.batch`, but never all of several at once, each ready again before the next begins; an
// interrupt ends it between two. What a person stopped gets its files and stays stopped. A restart
// takes the dependant's own lock, unless this command has it, and its instances leave the registry
// while they are down; so what depends on the dependant follows in turn. What cannot be refreshed,
// or is left, is a warning: it goes on with what it has, until the reconciler reaches it.
void refreshDependants(Operation& operation, const ServiceName& service);

// A publisher that reconfigures the dependent services after each change.
Publisher publisherOf(const Effects& effects);

struct Reconfigured {
  std::set<InstanceId> instances;  // of a dry run: those that would be
  bool is_unfit = false;  // it cannot be rendered with the new endpoints, or fails with them
};

// Reconfigures the instances that were rendered from old endpoints, on the connected hosts.
Reconfigured reconfigureDependent(Operation& operation, const Manifest& manifest, bool dry_run);

// The manifests as they were deployed: an edit counts once it is deployed.
const ServiceMap& servicesAsDeployed(Operation& operation);

// kBadInput when the service has a port today that this manifest has not, and the config of a
// dependant, as that is deployed, names it: that could follow to none of the new instances.
[[nodiscard]] Result<void> checkPortsKept(Operation& operation, const Manifest& next,
                                          const Version& version);

// What follows from one change after the other, in one list.
void addForeseen(const std::vector<DependantChange>& more, std::vector<DependantChange>& all);

// For dry runs: what refreshDependants() would do if the endpoints of `service` became `stages`,
// one after the other, and what would follow from that in turn, is added to `all`. Ports that are
// not chosen yet are 0. Hosts that cannot be reached are passed over. Dependencies first.
// `stopped_before`: by the same command.
[[nodiscard]] Result<void> foreseeDependants(Operation& operation, const ServiceName& service,
                                             const std::vector<std::vector<Endpoint>>& stages,
                                             std::vector<DependantChange>& all,
                                             const std::set<InstanceId>& stopped_before = {});

}  // namespace cctl::ops
